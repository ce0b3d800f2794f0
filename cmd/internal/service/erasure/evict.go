package erasure

import (
	"context"
	"slices"

	"likectl/cmd/internal/service/backends"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/redis"
)

// SweepRedis deletes the tier's cached counts and edges.
func (d *Copies) SweepRedis(ctx context.Context) error {
	return d.inOwnRedis(ctx, func(cache *redis.Store, prefix string) error { return cache.Sweep(ctx, prefix) })
}

// EvictTallies ends the cached views and other tallies of the keys' items.
func (d *Copies) EvictTallies(ctx context.Context, keys []store.Key) error {
	var tallies []store.CacheKey
	for _, counter := range d.Counters().All() {
		if !counter.IsTally() {
			continue
		}
		for _, k := range keys {
			tallies = append(tallies, store.CacheKey{Counter: counter, Item: k.Item})
		}
	}
	tallies = slices.Compact(tallies)
	// A dirty row reaches the instances' memory, but at tier 2 it replaces only older versions in Redis.
	err := d.inOwnRedis(ctx, func(cache *redis.Store, prefix string) error {
		return cache.Evict(ctx, []string{prefix}, tallies)
	})
	if err != nil {
		return err
	}
	return d.Stores.Databases[0].MarkDirty(ctx, tallies)
}

// inOwnRedis calls do with the Redis of the tier's servers and the prefix of their keys, unless another store uses those.
func (d *Copies) inOwnRedis(ctx context.Context, do func(cache *redis.Store, prefix string) error) error {
	id, err := datadir.Identity(ctx, d.Tables()[0])
	if err != nil {
		return err
	}
	c := d.Redis.Config
	c.Prefix += d.Side.CachePrefix()
	return backends.WithRedis(ctx, c, func(cache *redis.Store) error {
		if err := cache.CheckOwner(ctx, id); err != nil {
			return err
		}
		return do(cache, c.Prefix)
	})
}
