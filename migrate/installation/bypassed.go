package installation

import (
	"context"
	"slices"

	"likectl/migrate/sides"
	"likectl/pkg/identity"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sqlstore"
)

// This file ends cached values after writes that bypassed the cache. It deletes keys, because running instances of tier 2
// would notice a new epoch only on new connections.

// ownRedis returns the Redis of the tier's servers, and the prefix of their keys. It fails if another store uses it.
func (t *Tier) ownRedis(ctx context.Context) (cache *redis.Store, prefix string, err error) {
	cache = t.Stores.Cache
	if cache == nil {
		cache, err = t.derived.openCache(ctx)
	}
	if err != nil {
		return nil, "", err
	}
	id, err := identity.Of(ctx, t.Tables()[0])
	if err != nil {
		return nil, "", err
	}
	return cache, t.cachePrefixes()[0], cache.CheckOwner(ctx, id)
}

func (t *Tier) sweepRedis(ctx context.Context) error {
	cache, prefix, err := t.ownRedis(ctx)
	if err != nil {
		return err
	}
	return cache.Sweep(ctx, prefix)
}

// sweepAfterTier1 empties the cache if the last server ran without it. A migration uses new keys instead, and an embedded
// store a new epoch.
func (t *Tier) sweepAfterTier1(ctx context.Context) error {
	if !t.isServer() || t.Placed || t.shared == nil {
		return nil
	}
	return t.WhenAnswered(ctx, func(ctx context.Context) error {
		last, err := t.Profile(ctx)
		if err != nil || last.Tier != 1 {
			return err
		}
		if err := t.sweepRedis(ctx); err != nil {
			t.log.Warn("Redis was not emptied after tier 1 has served; if this store has used it before, it may show old counts and reactions",
				"run", sides.Command("likectl reconcile --all", t.Config), "error", err)
		}
		return nil
	})
}

// Uncache ends the cached views and other tallies of the keys' items. Without keys, it ends all cached counts and edges.
func (t *Tier) Uncache(ctx context.Context, keys []store.Key) error {
	stopped := t.shared == nil && !t.options.Serve // its next start ends them
	switch {
	case !t.Config.Needs().Cache, stopped:
		return nil
	case len(keys) > 0:
		return t.uncacheTallies(ctx, keys)
	}
	if err := t.sweepRedis(ctx); err != nil {
		return err
	}
	if db, ok := t.Stores.Databases[0].(interface{ OutdateEdges(context.Context) error }); ok {
		return db.OutdateEdges(ctx) // this also ends the counts in the instances' memory
	}
	return nil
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
	cache, prefix, err := t.ownRedis(ctx)
	if err != nil {
		return err
	}
	// A dirty row reaches the instances' memory, but at tier 2 it replaces only older versions in Redis.
	if err := cache.Evict(ctx, []string{prefix}, tallies); err != nil {
		return err
	}
	return sqlstore.Of(t.Stores.Databases[0]).MarkDirty(ctx, tallies)
}
