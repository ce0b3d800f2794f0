package installation

import (
	"context"

	"likectl/pkg/shard"
	"likectl/pkg/slots"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
)

// alignSlots chooses the slot map of a new tier 4 service, so that each database needs only some of the log's partitions.
// It keeps the configured map unless all databases are known to be empty, because existing rows may have been placed by
// that map.
func (t *Tier) alignSlots(ctx context.Context, maps []store.SlotMaps) error {
	if !t.Config.Needs().Registers || t.Config.Postgres.SlotsGiven() || len(maps) == 1 || !t.unused(ctx) {
		return nil
	}
	home, err := shard.Aligned(len(maps))
	if err != nil {
		return err
	}
	return slots.New(maps, store.SlotMap{Home: home}).Begin(ctx)
}

// unused reports whether all databases are known to be empty.
func (t *Tier) unused(ctx context.Context) bool {
	for _, db := range t.Postgres {
		if db.HashUser(1) == (store.UserHash{}) { // the database has not responded yet
			return false
		}
		if placed, err := db.Placements(ctx); err != nil || len(placed) > 0 {
			return false
		}
		if used, err := tables.FirstUsed(ctx, db.Tables()); err != nil || used != nil {
			return false
		}
	}
	return true
}
