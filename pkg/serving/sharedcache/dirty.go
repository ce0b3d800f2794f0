package sharedcache

import (
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// counterOf returns the counter's cache key, given the key of an edge or a counter.
func counterOf(k store.CacheKey) store.CacheKey {
	return store.CacheKey{Counter: k.Counter, Item: k.Item}
}

// DirtyKeys returns the cache keys of the counters and edges that the rows refer to,
// without duplicates. The rows come from a [store.DirtyLog].
func DirtyKeys(rows []store.Dirty) (counters, edges []store.CacheKey) {
	known := make(map[likes.Edge]struct{})
	add := func(to []store.CacheKey, k store.CacheKey) []store.CacheKey {
		if _, ok := known[k]; ok {
			return to
		}
		known[k] = struct{}{}
		return append(to, k)
	}
	for _, row := range rows {
		for _, k := range row.Keys {
			counters = add(counters, counterOf(k))
			if k.User != 0 {
				edges = add(edges, k)
			}
		}
	}
	return counters, edges
}

// Cleaned returns the ids of the dirty rows whose cache entries were all updated successfully.
func Cleaned(rows []store.Dirty, failed map[store.CacheKey]bool) (ids []int64) {
	for _, row := range rows {
		ok := true
		for _, k := range row.Keys {
			ok = ok && !failed[k] && !failed[counterOf(k)]
		}
		if ok {
			ids = append(ids, row.ID)
		}
	}
	return ids
}
