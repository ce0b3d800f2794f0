package app

import (
	"context"

	"likectl/pkg/config"
	"likectl/pkg/shard"
	"likectl/pkg/slots"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
)

// alignSlots gives a new service of tier 4 the slot map with which each database reads only its share
// of the log. Databases that are down or have data keep the configuration's map, by which a command
// may already have placed rows.
func (t *Tier) alignSlots(ctx context.Context, cfg config.Config, maps []store.SlotMaps) error {
	if !cfg.Needs().Registers || cfg.Postgres.SlotsGiven() || len(maps) == 1 || !t.unused(ctx) {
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
	for _, db := range t.postgres {
		if db.HashUser(1) == (store.UserHash{}) { // it has not answered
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
