package service

import (
	"context"

	"likectl/migrate/planner"
	"likectl/pkg/store"
)

// This file ends cached values after writes that bypassed the cache. It deletes keys, because running instances of tier 2
// would notice a new epoch only on new connections.

// sweepAfterTier1 empties the cache if the last server ran without it. A migration uses new keys instead, and an embedded
// store a new epoch.
func (a *Assembly) sweepAfterTier1(ctx context.Context) error {
	if !a.Config.Needs().Cache || !a.isServer() || a.Databases.ForMigration || a.onSQLite() {
		return nil
	}
	last, err := a.Databases.Profile(ctx)
	if err != nil || last.Tier != 1 {
		return err
	}
	if err := a.derived.SweepRedis(ctx); err != nil {
		a.log.Warn("Redis was not emptied after tier 1 has served; if this store has used it before, it may show old counts and reactions",
			"run", planner.Command("likectl reconcile --all", a.Config), "error", err)
	}
	return nil
}

// Uncache ends the cached views and other tallies of the keys' items. Without keys, it ends all cached counts and edges.
func (a *Assembly) Uncache(ctx context.Context, keys []store.Key) error {
	stopped := a.onSQLite() && !a.options.Serve // its next start ends them
	switch {
	case !a.Config.Needs().Cache, stopped:
		return nil
	case len(keys) > 0:
		return a.derived.EvictTallies(ctx, keys)
	}
	if err := a.derived.SweepRedis(ctx); err != nil {
		return err
	}
	// This also ends the counts in the instances' memory.
	if a.onSQLite() {
		return a.local.db.OutdateEdges(ctx)
	}
	return a.shared.OutdateEdges(ctx)
}
