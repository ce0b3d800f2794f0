package installation

import (
	"context"
	"slices"

	"likectl/migrate/internal/backends"
	"likectl/migrate/sides"
	"likectl/pkg/identity"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sqlstore"
)

// This file ends cached values after writes that bypassed the cache. It deletes keys, because running instances of tier 2
// would notice a new epoch only on new connections.

// inOwnRedis calls do with the Redis of the tier's servers and the prefix of their keys, unless another store uses those.
func (t *Tier) inOwnRedis(ctx context.Context, do func(cache *redis.Store, prefix string) error) error {
	id, err := identity.Of(ctx, t.Tables()[0])
	if err != nil {
		return err
	}
	c := t.derived.config
	c.Prefix += t.Side.CachePrefix()
	return backends.WithRedis(ctx, c, func(cache *redis.Store) error {
		if err := cache.CheckOwner(ctx, id); err != nil {
			return err
		}
		return do(cache, c.Prefix)
	})
}

func (t *Tier) sweepRedis(ctx context.Context) error {
	return t.inOwnRedis(ctx, func(cache *redis.Store, prefix string) error { return cache.Sweep(ctx, prefix) })
}

// sweepAfterTier1 empties the cache if the last server ran without it. A migration uses new keys instead, and an embedded
// store a new epoch.
func (t *Tier) sweepAfterTier1(ctx context.Context) error {
	if !t.Config.Needs().Cache || !t.isServer() || t.Placed || t.onSQLite() {
		return nil
	}
	last, err := t.Profile(ctx)
	if err != nil || last.Tier != 1 {
		return err
	}
	if err := t.sweepRedis(ctx); err != nil {
		t.log.Warn("Redis was not emptied after tier 1 has served; if this store has used it before, it may show old counts and reactions",
			"run", sides.Command("likectl reconcile --all", t.Config), "error", err)
	}
	return nil
}

// Uncache ends the cached views and other tallies of the keys' items. Without keys, it ends all cached counts and edges.
func (t *Tier) Uncache(ctx context.Context, keys []store.Key) error {
	stopped := t.onSQLite() && !t.options.Serve // its next start ends them
	switch {
	case !t.Config.Needs().Cache, stopped:
		return nil
	case len(keys) > 0:
		return t.uncacheTallies(ctx, keys)
	}
	if err := t.sweepRedis(ctx); err != nil {
		return err
	}
	// This also ends the counts in the instances' memory.
	if t.onSQLite() {
		return t.local.db.OutdateEdges(ctx)
	}
	return t.shared.OutdateEdges(ctx)
}

func (t *Tier) uncacheTallies(ctx context.Context, keys []store.Key) error {
	var tallies []store.CellKey
	for _, counter := range t.Counters().All() {
		if !counter.IsTally() {
			continue
		}
		for _, k := range keys {
			tallies = append(tallies, store.CellKey{Counter: counter, Item: k.Item})
		}
	}
	tallies = slices.Compact(tallies)
	// A dirty row reaches the instances' memory, but at tier 2 it replaces only older versions in Redis.
	err := t.inOwnRedis(ctx, func(cache *redis.Store, prefix string) error {
		return cache.Evict(ctx, []string{prefix}, tallies)
	})
	if err != nil {
		return err
	}
	return sqlstore.Of(t.Stores.Databases[0]).MarkDirty(ctx, tallies)
}
