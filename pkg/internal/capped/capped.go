// Package capped is a map of bounded size for caches that are read many times per request.
//
// It evicts at random, so a lookup writes nothing and a whole page needs one read lock. An LRU
// cache takes a lock and moves a list element for each key.
package capped

// Map is not safe for concurrent writes.
type Map[K comparable, V any] struct {
	entries map[K]V
	weigh   func(V) int
	room    int
}

// New returns a map whose entries weigh at most limit together. If weigh is nil, each weighs 1.
func New[K comparable, V any](limit int, weigh func(V) int) *Map[K, V] {
	if weigh == nil {
		weigh = func(V) int { return 1 }
	}
	return &Map[K, V]{entries: map[K]V{}, weigh: weigh, room: limit}
}

// Get returns a key's value.
func (m *Map[K, V]) Get(key K) (V, bool) {
	v, ok := m.entries[key]
	return v, ok
}

// Put stores a value, and evicts entries until all fit.
func (m *Map[K, V]) Put(key K, value V) {
	if old, ok := m.entries[key]; ok {
		m.room += m.weigh(old)
	}
	m.entries[key] = value
	if m.room -= m.weigh(value); m.room >= 0 {
		return
	}
	for k, v := range m.entries { // from a random position
		delete(m.entries, k)
		if m.room += m.weigh(v); m.room >= 0 {
			return
		}
	}
}
