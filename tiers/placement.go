package tiers

import (
	"context"

	"likectl/pkg/placement"
)

// checkPlacement refuses a database whose likes the configured tier would not see, or would count
// again. The first process of tier 4 on an empty database records where the edges are stored.
func (t *Tier) checkPlacement(ctx context.Context, migrating bool) error {
	db := t.stores.Databases[0]
	unplaced, err := placement.Check(ctx, t.cfg, db, t.stores.All, migrating)
	if err != nil || !unplaced {
		return err
	}
	if err := db.Place(ctx, placement.Of(t.cfg)); err != nil {
		return err
	}
	return t.checkPlacement(ctx, migrating) // check again: another process may have stored its placement first
}
