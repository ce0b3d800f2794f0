package tier3

import (
	"context"

	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/store"
)

// A hot counter has one cache entry (shard) per stripe, which spreads its load over the cache's nodes. The counter's main
// entry then holds only a generation number, which changes whenever the counter is split or merged. A read is a hit only
// if it finds the main entry and all shards of that generation. When the generation changes, the database writes a dirty
// row, which causes the main entry to be evicted.

// baseOf returns the value to store in a counter's main cache entry. For a counter with shards, that value holds no
// count, only the generation that identifies the current shards.
func baseOf(v store.CacheValue, stripes int) store.CacheValue {
	if stripes > 0 && store.Sharded(v.Version) {
		v.Version, v.N = store.FirstVersion(store.Generation(v.Version)), 0
	}
	return v
}

// maxBases limits partitionState.bases.
const maxBases = 1024

// isNewBase reports whether the partition has yet to publish this main entry. The entry must go out with the first shard,
// since a heartbeat may come before the dirty row evicts the old count. Sending it each time would revoke readers' leases.
func (s *partitionState) isNewBase(k store.Key, base store.CacheValue) bool {
	if s.bases[k] == base {
		return false
	}
	if s.bases == nil || len(s.bases) >= maxBases {
		s.bases = map[store.Key]store.CacheValue{}
	}
	s.bases[k] = base
	return true
}

// shardKeys appends the keys of all shards of a counter.
func (s *Service) shardKeys(to []store.CacheKey, k store.CacheKey) []store.CacheKey {
	for stripe := range s.Stripes {
		to = append(to, store.CacheKeyOf(store.KeyOf(k).Shard(stripe)))
	}
	return to
}

// getCounts reads counts from the cache, and sums those that are sharded.
func (s *Service) getCounts(ctx context.Context, keys []store.CacheKey) []store.CacheEntry {
	out := s.cache.Get(ctx, keys)
	var hot []*store.CacheEntry
	var shards []store.CacheKey
	for i := range out {
		if s.Stripes > 0 && out[i].Present && store.Sharded(out[i].Version) {
			hot, shards = append(hot, &out[i]), s.shardKeys(shards, keys[i])
		}
	}
	if len(hot) == 0 {
		return out
	}
	for i, part := range s.cache.Get(ctx, shards) {
		sum := hot[i/s.Stripes]
		generation := store.Generation(sum.Version)
		if !sum.Present || !part.Present || part.Epoch != sum.Epoch || store.Generation(part.Version) != generation {
			*sum = store.CacheEntry{}
			continue
		}
		sum.N += part.N
		sum.Version += part.Version - store.FirstVersion(generation)
	}
	return out
}

// fillShards caches the shards of a batch's sharded counters. After a failure, the next read misses and tries again.
func (s *Service) fillShards(ctx context.Context, database int, filled *sharedcache.Batch) {
	var b sharedcache.Batch
	for i, k := range filled.Keys {
		if s.Stripes > 0 && store.Sharded(filled.Values[i].Version) {
			b.Keys = s.shardKeys(b.Keys, k)
		}
	}
	lease := s.cache.TakeLeases(ctx, &b)
	if !lease.Placed() {
		return
	}
	keys, parts, rows := make([]store.Key, len(b.Keys)), make([]int, len(b.Keys)), make([]store.CountRow, len(b.Keys))
	for i, k := range b.Keys {
		keys[i], parts[i] = store.KeyOf(k), s.group(k.Item)
	}
	if s.countsAt(ctx, database, keys, parts, rows) != nil {
		return
	}
	for _, r := range rows {
		b.Values = append(b.Values, valueOf(r))
	}
	s.cache.Put(ctx, lease, &b)
}
