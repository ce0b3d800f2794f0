package tiers

import "context"

// checkPlacement returns an error if the existing likes are not stored where the configured tier expects them. The tier
// would then miss those likes or count them twice. If tier 4 starts on an empty database, checkPlacement records where
// the edges will be stored.
func (t *Tier) checkPlacement(ctx context.Context, migrating bool) error {
	db := t.stores.Databases[0]
	unplaced, err := CheckPlacement(ctx, t.cfg, db, t.stores.All, migrating)
	if err != nil || !unplaced {
		return err
	}
	if err := db.Place(ctx, PlacementOf(t.cfg)); err != nil {
		return err
	}
	return t.checkPlacement(ctx, migrating) // check again: another process may have stored its placement first
}
