package localcache

import (
	"sync"
	"time"
	"unsafe"

	"likectl/pkg/base/cache/capped"
	"likectl/pkg/likes"
)

// shards is the number of separately locked tables. With eight cores doing only lookups, about one
// lookup in ten waits for a lock.
const shards = 64

// Config holds the limits of a Cache.
type Config struct {
	// Entries is the maximum number of keys, and must be at least 1. It is rounded up to a multiple of the number of shards.
	Entries int
	// Fresh is the TTL. It must be positive.
	Fresh time.Duration
}

// Validate returns ErrInvalid for the first limit that is out of range.
func (c Config) Validate() error {
	switch {
	case c.Entries < 1:
		return likes.Errorf(likes.ErrInvalid, "entries is %d, want at least 1", c.Entries)
	case c.Fresh <= 0:
		return likes.Errorf(likes.ErrInvalid, "fresh is %v, want more than 0", c.Fresh)
	default:
		return nil
	}
}

// Cache keeps values of type V by keys of type K. It is safe for concurrent use.
type Cache[K comparable, V any] struct {
	fresh  time.Duration
	older  func(a, b V) bool
	origin time.Time // entries store their times as monotonic 8-byte offsets from origin
	hash   func(K) uint64
	shards [shards]shard[K, V]
	users  *userTimes // nil unless the keys are edges
}

type shard[K comparable, V any] struct {
	mu sync.Mutex
	capped.Table[K, entry[V]]
}

type entry[V any] struct {
	value V
	// The at field is the last time that the value was known to be current. storedAt is when the value was first
	// stored. Both are relative to Cache.origin.
	at, storedAt time.Duration
}

// New returns an empty cache. The callback compares two values of the same key, and reports whether a is older than b.
func New[K comparable, V any](cfg Config, older func(a, b V) bool) (*Cache[K, V], error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	c := &Cache[K, V]{fresh: cfg.Fresh, older: older, origin: time.Now(), hash: hasher[K]()}
	if _, ok := any(new(K)).(*likes.Edge); ok {
		c.users = new(userTimes)
	}
	for i := range c.shards {
		c.shards[i].Reset((cfg.Entries + shards - 1) / shards)
	}
	return c, nil
}

// Pair creates two caches that share a memory budget. The first holds the given number of entries, and the second gets
// the remaining bytes. Pair returns ErrInvalid if no bytes remain.
func Pair[K1, K2 comparable, V1, V2 any](entries int, bytes int64, fresh time.Duration, older1 func(a, b V1) bool, older2 func(a, b V2) bool) (*Cache[K1, V1], *Cache[K2, V2], error) {
	first := int64(entries) * int64(EntryBytes[K1, V1]())
	if entries < 1 || bytes <= first {
		return nil, nil, likes.Errorf(likes.ErrInvalid, "near cache of %d counters in %d bytes: want at least 1, and bytes for more than the counters (%d)",
			entries, bytes, first)
	}
	one, err := New[K1](Config{Entries: entries, Fresh: fresh}, older1)
	if err != nil {
		return nil, nil, err
	}
	left := (bytes - first) / int64(EntryBytes[K2, V2]())
	two, err := New[K2](Config{Entries: int(max(left, 1)), Fresh: fresh}, older2)
	return one, two, err
}

// EntryBytes returns about how many bytes an entry takes.
func EntryBytes[K comparable, V any]() int {
	return int(unsafe.Sizeof(capped.Slot[K, entry[V]]{})) * 5 / 4
}

func (c *Cache[K, V]) shard(key K) (*shard[K, V], uint32) { return c.split(c.hash(key)) }

// split returns the shard that a hash selects, and the hash to use within that shard.
func (c *Cache[K, V]) split(hash uint64) (*shard[K, V], uint32) {
	return &c.shards[hash%shards], uint32(hash>>32) | 1
}

// Fresh returns the key's value, and reports whether it is present and unexpired at the given time.
func (c *Cache[K, V]) Fresh(key K, now time.Time) (V, bool) {
	e, ok := c.get(key)
	return e.value, ok && c.freshAt(e.at, now)
}

func (c *Cache[K, V]) freshAt(known time.Duration, now time.Time) bool {
	return now.Sub(c.origin) < known+c.fresh
}

// Last returns a key's last known value, even if expired, and the time at which it was current.
func (c *Cache[K, V]) Last(key K) (V, time.Time, bool) {
	e, ok := c.get(key)
	return e.value, c.origin.Add(e.at), ok
}

func (c *Cache[K, V]) get(key K) (e entry[V], ok bool) {
	s, hash := c.shard(key)
	s.mu.Lock()
	if known := s.Get(hash, key); known != nil {
		e, ok = known.Value, true
	}
	s.mu.Unlock()
	return e, ok
}

// Offer stores a value that was read from the shared cache at the given time, unless this cache has a newer value. It
// returns the value that is now cached.
func (c *Cache[K, V]) Offer(key K, value V, at time.Time) V {
	return c.put(key, value, at, false)
}

// Disputes reports whether this cache holds an expired value that is newer than the given value from the shared
// cache. If so, neither value can be served. Either the shared cache is behind, or the data was repaired and the
// local value is wrong. The caller must read the database and pass the result to [Cache.Truth].
func (c *Cache[K, V]) Disputes(key K, value V, at time.Time) bool {
	known, since, ok := c.Last(key)
	return ok && at.Sub(since) >= c.fresh && c.older(value, known)
}

// Truth stores a value from the database, and returns the value that is now cached. The given time must not be later
// than the start of the database read.
//
// A value that was cached before that time is always replaced, even if its version is higher. This is needed after
// an erasure, which deletes the version along with the data. A value that was cached later is kept if its version is
// higher.
func (c *Cache[K, V]) Truth(key K, value V, at time.Time) V {
	return c.put(key, value, at, true)
}

func (c *Cache[K, V]) put(key K, value V, at time.Time, truth bool) V {
	e := entry[V]{value: value, at: at.Sub(c.origin), storedAt: time.Since(c.origin)}
	if edge, ok := any(&key).(*likes.Edge); ok {
		c.users.add(edge, e.storedAt)
	}
	s, hash := c.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.Get(hash, key)
	if found == nil {
		s.Add(hash, key, e)
		return value
	}
	known := &found.Value
	switch {
	case c.older(value, known.value):
		if !truth || e.at < known.storedAt {
			return known.value
		}
	case !c.older(known.value, value): // same version: keep the later time
		e.at, e.storedAt = max(e.at, known.at), known.storedAt
	}
	*known = e
	return value
}

// Drop forgets the key.
func (c *Cache[K, V]) Drop(key K) {
	s, hash := c.shard(key)
	s.mu.Lock()
	s.Delete(hash, key)
	s.mu.Unlock()
}
