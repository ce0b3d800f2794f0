package service

import (
	"context"

	"likectl/migrate/tiermove"
	"likectl/pkg/store"
)

// This file ends cached values after writes that bypassed the cache. It deletes keys, because running instances of tier 2
// would notice a new epoch only on new connections.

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
	if err := t.derived.SweepRedis(ctx); err != nil {
		t.log.Warn("Redis was not emptied after tier 1 has served; if this store has used it before, it may show old counts and reactions",
			"run", tiermove.Command("likectl reconcile --all", t.Config), "error", err)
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
		return t.derived.EvictTallies(ctx, keys)
	}
	if err := t.derived.SweepRedis(ctx); err != nil {
		return err
	}
	// This also ends the counts in the instances' memory.
	if t.onSQLite() {
		return t.local.db.OutdateEdges(ctx)
	}
	return t.shared.OutdateEdges(ctx)
}
