package backends

import (
	"context"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers"
)

// followSlots loads the slot map stored in the databases, if there is one, and watches it for changes.
func (o *Opener) followSlots(ctx context.Context, s *tiers.Stores, all []*postgres.Store) error {
	maps := tables.Map(all, func(db *postgres.Store) store.SlotMaps { return db })
	if err := o.alignSlots(ctx, all, maps); err != nil {
		return usageerr.Mark(err)
	}
	follow, run, err := slots.Join(ctx, maps, s.Slots, o.Serve, o.Log)
	if err != nil || follow == nil {
		return usageerr.Mark(err)
	}
	home := follow.Map().Home
	if home != s.Slots && o.Config.Postgres.SlotsGiven() {
		o.Log.Warn("slots have been moved: the slots in postgres.clusters are ignored in favor of the databases' own map; `likectl slots list` " +
			"shows it")
	}
	s.Slots = home
	s.Follow = follow
	o.Opened.Go(ctx, "map of slots", run)
	return nil
}

// alignSlots chooses the slot map of a new tier 4 service, so that each database needs only some of the log's partitions.
// It keeps the configured map unless all databases are known to be empty, because existing rows may have been placed by
// that map.
func (o *Opener) alignSlots(ctx context.Context, all []*postgres.Store, maps []store.SlotMaps) error {
	if !o.Config.Needs().Registers || o.Config.Postgres.SlotsGiven() || len(maps) == 1 || !unused(ctx, all) {
		return nil
	}
	home, err := shard.Aligned(len(maps))
	if err != nil {
		return err
	}
	return slots.New(maps, store.SlotMap{Home: home}).Begin(ctx)
}

// unused reports whether all databases are known to be empty.
func unused(ctx context.Context, all []*postgres.Store) bool {
	for _, db := range all {
		if !Answered(db) {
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

// checkLayout fails if items are spread over several databases and the configuration would miss some of them.
func checkLayout(ctx context.Context, l tables.Layout, all []*postgres.Store) (err error) {
	if l.Version == 0 && Answered(all[0]) {
		l, err = tables.LayoutOf(ctx, all[0].Tables())
	}
	if l.Home.Databases() > len(all) {
		return usageerr.Errorf("items and text ids are in %d databases: give a configuration that lists them all; nothing was changed", l.Home.Databases())
	}
	return err
}

// RequireSingleDatabase fails if the service has other databases besides the configured one. With such a configuration,
// an erasure would miss likes and still report success.
func RequireSingleDatabase(ctx context.Context, db *postgres.Store) error {
	m, _, err := db.SlotMap(ctx)
	if err != nil {
		return err
	}
	if n := m.Home.Databases(); m.Version > 0 && n > 1 {
		return usageerr.Errorf("%v is one of %d databases of tier 3: give the service's configuration with -c; nothing was changed", db, n)
	}
	return nil
}
