package capped

import "iter"

// Table is a bounded hash table with linear probing. A lookup accesses one place in memory, compared with six for a
// Go map with an LRU list. A full table evicts a key that has not been used recently, chosen by the CLOCK algorithm.
// The caller supplies the hashes, which must not be 0.
type Table[K comparable, V any] struct {
	most, len int
	slots     []Slot[K, V]
	hand      uint32
}

// golden is 2^32 divided by the golden ratio. Its multiples are spread evenly over the range of uint32.
const golden = 0x9e3779b1

// Slot holds one key of a [Table] and its value.
type Slot[K comparable, V any] struct {
	hash uint32 // 0 if the slot is empty
	used bool
	// Tag is for the caller's use. It takes no extra space.
	Tag   uint8
	key   K
	Value V
}

// Reset empties the table and sets the maximum number of keys, which must be at least 1. Call Reset before first use.
func (t *Table[K, V]) Reset(most int) {
	t.most, t.len = most, 0
	t.slots = make([]Slot[K, V], 1)
}

// Len returns the number of keys.
func (t *Table[K, V]) Len() int { return t.len }

// home returns where the search for a hash begins.
func (t *Table[K, V]) home(hash uint32) int { return scale(hash, len(t.slots)) }

// scale maps a hash to the range [0, n).
func scale(hash uint32, n int) int { return int(uint64(hash) * uint64(n) >> 32) } //nolint:gosec // the result is below n

func (t *Table[K, V]) next(i int) int {
	if i++; i == len(t.slots) {
		return 0
	}
	return i
}

// find returns the position of a key, or of the empty slot where it belongs.
func (t *Table[K, V]) find(hash uint32, key K) int {
	i := t.home(hash)
	for s := &t.slots[i]; s.hash != 0 && (s.hash != hash || s.key != key); s = &t.slots[i] {
		i = t.next(i)
	}
	return i
}

// Get returns a key's slot, nil if there is none. The pointer is valid until the next change.
func (t *Table[K, V]) Get(hash uint32, key K) *Slot[K, V] {
	s := t.Peek(hash, key)
	if s != nil && !s.used { // avoid needless writes, which invalidate other cores' cache lines
		s.used = true
	}
	return s
}

// Peek is like Get, but does not count as a use.
func (t *Table[K, V]) Peek(hash uint32, key K) *Slot[K, V] {
	if s := &t.slots[t.find(hash, key)]; s.hash != 0 {
		return s
	}
	return nil
}

// Hashed yields the keys that have the given hash, with their slots.
func (t *Table[K, V]) Hashed(hash uint32) iter.Seq2[K, *Slot[K, V]] {
	return func(yield func(K, *Slot[K, V]) bool) {
		for i := t.home(hash); t.slots[i].hash != 0; i = t.next(i) {
			if s := &t.slots[i]; s.hash == hash && !yield(s.key, s) {
				return
			}
		}
	}
}

// All yields all keys with their slots.
func (t *Table[K, V]) All() iter.Seq2[K, *Slot[K, V]] {
	return func(yield func(K, *Slot[K, V]) bool) {
		for i := range t.slots {
			if s := &t.slots[i]; s.hash != 0 && !yield(s.key, s) {
				return
			}
		}
	}
}

// Add inserts a key, which must not be in the table yet.
func (t *Table[K, V]) Add(hash uint32, key K, value V) {
	if t.len == t.most {
		t.evict()
	}
	if full := t.most + t.most/4 + 1; 3*(t.len+1) >= 2*len(t.slots) && len(t.slots) < full {
		t.resize(min(2*len(t.slots)+2, full))
	}
	t.slots[t.find(hash, key)] = Slot[K, V]{hash: hash, key: key, Value: value}
	t.len++
}

func (t *Table[K, V]) resize(slots int) {
	old := t.slots
	t.slots = make([]Slot[K, V], slots)
	for _, s := range old {
		if s.hash != 0 {
			t.slots[t.find(s.hash, s.key)] = s
		}
	}
}

// evict removes one key and returns its value. The table must not be empty.
func (t *Table[K, V]) evict() V {
	for {
		t.hand += golden // spreads evictions evenly, which keeps probe sequences short
		i := t.home(t.hand)
		if s := t.slots[i]; s.hash != 0 && !s.used {
			t.remove(i)
			return s.Value
		}
		t.slots[i].used = false
	}
}

// Delete removes a key, if it is there.
func (t *Table[K, V]) Delete(hash uint32, key K) { t.remove(t.find(hash, key)) }

// remove empties a slot, and shifts later keys back to keep their probe sequences intact.
func (t *Table[K, V]) remove(gap int) {
	if t.slots[gap].hash == 0 {
		return
	}
	n := len(t.slots)
	for i := t.next(gap); t.slots[i].hash != 0; i = t.next(i) {
		if (i-t.home(t.slots[i].hash)+n)%n >= (i-gap+n)%n {
			t.slots[gap], gap = t.slots[i], i
		}
	}
	t.slots[gap] = Slot[K, V]{}
	t.len--
}
