package near

import (
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Prefetch does nothing. It remains for compatibility.
func (*Cache[K, V]) Prefetch(int, func(int) K) {}

// UsePage is like [Cache.Use], for every combination of the counters and items. It calls accept for each fresh
// value.
//
// UsePage returns the keys that were missing, expired or not accepted, and their indexes. The index for counters[n]
// and items[i] is n*len(items)+i, as in [likes.PageReader].
func UsePage[V any](
	c *Cache[store.Key, V], counters []likes.Counter, items []likes.Item, accept func(at int, k store.Key, v *V) bool,
) (missing []store.Key, at []int) {
	now := time.Now()
	for i, item := range items {
		for n, counter := range counters {
			k := store.Key{Counter: counter, Item: item}
			if v, fresh := c.Use(k, now); !fresh || !accept(n*len(items)+i, k, &v) {
				missing, at = append(missing, k), append(at, n*len(items)+i)
			}
		}
	}
	return missing, at
}
