package near

import (
	"hash/maphash"
	"math/bits"
	"math/rand/v2"
	"sync/atomic"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// table is a bounded hash table with linear probing. A lookup touches one place in memory, where
// a map with a list of recently used keys touches six. It evicts a key that was not used since the
// last sweep (CLOCK).
type table[K comparable, V any] struct {
	most, len int
	slots     []slot[K, V]
	hand      uint32
	// shared publishes slots to [Cache.Prefetch], which takes no lock.
	shared atomic.Pointer[[]slot[K, V]]
}

// golden is 2^32 over the golden ratio. Its multiples are spread evenly.
const golden = 0x9e3779b1

type slot[K comparable, V any] struct {
	hash uint32 // 0: empty
	used bool
	// credit is how often the key will be renewed without another use.
	credit uint8
	key    K
	value  V
}

// home returns where the search for a hash begins.
func (t *table[K, V]) home(hash uint32) int { return scale(hash, len(t.slots)) }

// scale maps a hash to 0 to n-1.
func scale(hash uint32, n int) int { return int(uint64(hash) * uint64(n) >> 32) } //nolint:gosec // below n

// allocate replaces the slots by n empty ones.
func (t *table[K, V]) allocate(n int) {
	slots := make([]slot[K, V], n)
	t.slots = slots
	t.shared.Store(&slots)
}

func (t *table[K, V]) next(i int) int {
	if i++; i == len(t.slots) {
		return 0
	}
	return i
}

// find returns the position of a key, or of the empty slot where it belongs.
func (t *table[K, V]) find(hash uint32, key K) int {
	i := t.home(hash)
	for s := &t.slots[i]; s.hash != 0 && (s.hash != hash || s.key != key); s = &t.slots[i] {
		i = t.next(i)
	}
	return i
}

// get returns a key's slot, nil if there is none. The pointer is valid until the next change.
func (t *table[K, V]) get(hash uint32, key K) *slot[K, V] {
	s := &t.slots[t.find(hash, key)]
	if s.hash == 0 {
		return nil
	}
	if !s.used { // avoid needless writes, which invalidate other cores' cache lines
		s.used = true
	}
	return s
}

// add adds a key that is not there.
func (t *table[K, V]) add(hash uint32, key K, value V) {
	for t.len == t.most {
		t.hand += golden // so that no stretch of the table fills up
		if i := t.home(t.hand); t.slots[i].used {
			t.slots[i].used = false
		} else {
			t.remove(i)
		}
	}
	if full := t.most + t.most/2 + 1; 2*(t.len+1) >= len(t.slots) && len(t.slots) < full {
		old := t.slots
		t.allocate(min(2*len(old)+2, full))
		for _, s := range old {
			if s.hash != 0 {
				t.slots[t.find(s.hash, s.key)] = s
			}
		}
	}
	t.slots[t.find(hash, key)] = slot[K, V]{hash: hash, key: key, value: value}
	t.len++
}

// remove empties a slot, and shifts later keys back to keep their probe sequences intact.
func (t *table[K, V]) remove(gap int) {
	if t.slots[gap].hash == 0 {
		return
	}
	n := len(t.slots)
	for i := t.next(gap); t.slots[i].hash != 0; i = t.next(i) {
		if (i-t.home(t.slots[i].hash)+n)%n >= (i-gap+n)%n {
			t.slots[gap], gap = t.slots[i], i
		}
	}
	t.slots[gap] = slot[K, V]{}
	t.len--
}

// hasher returns a randomly seeded hash function. The two common key types get custom ones, because the runtime hashes
// padded structs field by field.
func hasher[K comparable]() func(K) uint64 {
	a, b, c := rand.Uint64(), rand.Uint64(), rand.Uint64() //nolint:gosec // seeded by the system
	mix := func(x, y uint64) uint64 {
		hi, lo := bits.Mul64(x, y)
		return hi ^ lo
	}
	ofKey := func(k store.Key) uint64 {
		// An item's counters share a shard, so that they are renewed by one command.
		item := mix(mix(uint64(k.Item.ID)^a, uint64(k.Item.Type)^b), c) //nolint:gosec // bits
		return item + uint64(k.Counter)*golden<<32                      //nolint:gosec // bits
	}
	ofEdge := func(e likes.Edge) uint64 {
		return mix(mix(ofKey(store.KeyOf(e))^a, uint64(e.User)^b), c) //nolint:gosec // bits
	}
	for _, f := range []any{ofKey, ofEdge} {
		if f, ok := f.(func(K) uint64); ok {
			return f
		}
	}
	seed := maphash.MakeSeed()
	return func(k K) uint64 { return maphash.Comparable(seed, k) }
}
