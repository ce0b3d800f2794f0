// Package capped has hash tables of bounded size, for caches that are read many times per request.
//
// Such lookups spend most of their time waiting for memory. These tables keep an entry in one place.
package capped

import "hash/maphash"

// Map is a bounded map that evicts entries at random. Lookups do not modify it, so many lookups can run under one read
// lock. It is not safe for concurrent writes.
type Map[K comparable, V any] struct {
	table       Table[K, V]
	seed        maphash.Seed
	weigh       func(V) int
	limit, room int
}

// New returns a map with a limit on the total weight of its entries. Weights must be positive. If weigh
// is nil, each entry weighs 1.
func New[K comparable, V any](limit int, weigh func(V) int) *Map[K, V] {
	if weigh == nil {
		weigh = func(V) int { return 1 }
	}
	m := &Map[K, V]{seed: maphash.MakeSeed(), weigh: weigh, limit: limit}
	m.Clear()
	return m
}

// Clear removes all entries.
func (m *Map[K, V]) Clear() {
	m.room = m.limit
	m.table.Reset(m.limit + 1) // leave room for one extra entry, because Put adds before it evicts
}

// Len returns the number of entries.
func (m *Map[K, V]) Len() int { return m.table.len }

func (m *Map[K, V]) hash(key K) uint32 { return uint32(maphash.Comparable(m.seed, key)>>32) | 1 }

// Get returns a key's value.
func (m *Map[K, V]) Get(key K) (V, bool) {
	s := &m.table.slots[m.table.find(m.hash(key), key)]
	return s.Value, s.hash != 0
}

// Put stores a value, and then evicts entries until the total weight is within the limit.
func (m *Map[K, V]) Put(key K, value V) {
	m.Delete(key)
	m.table.Add(m.hash(key), key, value)
	m.room -= m.weigh(value)
	for m.room < 0 {
		m.room += m.weigh(m.table.evict())
	}
}

// Delete removes a key, if it is there. A map that has become sparse gives memory back.
func (m *Map[K, V]) Delete(key K) {
	if i := m.table.find(m.hash(key), key); m.table.slots[i].hash != 0 {
		m.room += m.weigh(m.table.slots[i].Value)
		m.table.remove(i)
		if slots := len(m.table.slots); slots > 1024 && 4*m.table.len < slots {
			m.table.resize(slots / 2)
		}
	}
}
