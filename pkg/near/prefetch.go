package near

import (
	"time"

	"likectl/pkg/internal/capped"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Prefetch loads the entries of n keys into the CPU cache, so that the following lookups are faster. The CPU can
// overlap these memory reads. It cannot overlap the reads of lookups, because each lookup takes a lock.
func (c *Cache[K, V]) Prefetch(n int, key func(int) K) {
	capped.Prefetch(n, func(i int) *capped.Slot[K, entry[V]] {
		s, hash := c.shard(key(i))
		return s.Home(hash)
	})
}

// UsePage is like [Cache.Use], for every combination of the counters and items. It calls accept for each fresh
// value. That callback runs under a lock and must not use the cache.
//
// UsePage returns the keys that were missing, expired or not accepted, and their indexes. The index for counters[n]
// and items[i] is n*len(items)+i, as in [likes.PageReader].
func UsePage[V any](
	c *Cache[store.Key, V], counters []likes.Counter, items []likes.Item, accept func(at int, k store.Key, v *V) bool,
) (missing []store.Key, at []int) {
	hashes := make([]uint64, 0, 128) // large enough to keep a typical page on the stack
	for _, item := range items {
		hash := c.hash(store.Key{Item: item})
		for _, counter := range counters {
			hashes = append(hashes, withCounter(hash, counter))
		}
	}
	capped.Prefetch(len(hashes), func(i int) *capped.Slot[store.Key, entry[V]] {
		s, hash := c.split(hashes[i])
		return s.Home(hash)
	})
	expired := time.Since(c.origin) - c.fresh
	for i := 0; len(hashes) > 0; i, hashes = i+1, hashes[len(counters):] {
		s, _ := c.split(hashes[0])
		s.mu.Lock()
		for n, counter := range counters {
			k := store.Key{Counter: counter, Item: items[i]}
			_, hash := c.split(hashes[n])
			if v, fresh := s.use(hash, k, expired); !fresh || !accept(n*len(items)+i, k, v) {
				missing, at = append(missing, k), append(at, n*len(items)+i)
			}
		}
		s.mu.Unlock()
	}
	return missing, at
}
