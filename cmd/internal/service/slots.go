package service

import (
	"context"
	"errors"
	"fmt"

	"likectl/cmd/internal/service/backends"
	"likectl/cmd/internal/service/settings"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// OpenSlots returns a slot mover and the names of the configured databases. It also opens Kafka if log is true.
func OpenSlots(ctx context.Context, cfg config.Config, log bool) (m *slots.Mover, names []string, closeAll func(context.Context) error, err error) {
	if len(cfg.Regions) > 0 && cfg.Region == "" {
		return nil, nil, nil, usageerr.Errorf("each region has its own slots; name one of %v with --region", cfg.RegionNames())
	}
	if !cfg.Needs().Log || cfg.Postgres.DSN == "" {
		return nil, nil, nil, usageerr.Errorf("slots exist only from tier 3 on: pass the configuration of the service, as in -c configs/tier3.yaml")
	}

	a := newAssembly(cfg, Options{}, new(local))
	m = &slots.Mover{Topic: cfg.Kafka.Topic, Stripes: cfg.Layout().Stripes}
	defer func() { _, err = a.OrClose(ctx, err) }()
	var first *postgres.Store
	for i, dsn := range cfg.Postgres.DSNs() {
		// Leave Cached off: the rows that a move writes are not in any cache.
		db, err := postgres.Open(ctx, postgres.Config{
			DSN: dsn.Reveal(), MaxConns: max(cfg.Postgres.MaxConns, 4), Writers: 1, StatementTimeout: cfg.Postgres.StatementTimeout,
			AllowUnsafe: cfg.Postgres.AllowUnsafe, SchemaUp: backends.SchemaUp(cfg), Topic: m.Topic,
		})
		if err != nil {
			return nil, nil, nil, fmt.Errorf("database %d: %w", i, Unreached(cfg, err))
		}
		a.opened.Push("postgres", func(ctx context.Context) error { return backends.CloseWithin(ctx, db.Close) })
		if i == 0 {
			m.First, first = db, db
		}
		m.Databases = append(m.Databases, db)
		names = append(names, db.String())
	}
	if !log {
		return m, names, a.Close, nil
	}

	if err := checkMayMoveSlots(ctx, cfg, first, m); err != nil {
		return nil, nil, nil, err
	}
	l, err := kafka.Open(ctx, cfg.Kafka.Store())
	if err != nil {
		return nil, nil, nil, err
	}
	a.opened.Push("kafka", func(context.Context) error { return l.Close() })
	m.Log = l
	return m, names, a.Close, nil
}

// checkMayMoveSlots fails if the service is not in a state in which m can safely move slots.
func checkMayMoveSlots(ctx context.Context, cfg config.Config, first *postgres.Store, m *slots.Mover) error {
	r, err := migrate.Load(ctx, first)
	if err != nil {
		return err
	}
	if r.Active() {
		return usageerr.Errorf("slots cannot be moved during a migration; nothing was changed; finish it or roll it back first")
	}
	if err := refuseRetired(&r, m.Topic); err != nil { // the move would miss the likes in the topic that serves
		return err
	}

	// Moving slots with the configuration of another tier would lose the counts.
	if _, err := tiers.CheckPlacement(ctx, cfg, first, first, false); err != nil {
		return usageerr.Mark(err)
	}
	return nil
}

// CheckSpread fails if items and text ids cannot be spread over the databases, as during a migration.
func CheckSpread(ctx context.Context, m *slots.Mover, cfg config.Config) error {
	first := m.First
	r, err := migrate.Load(ctx, first)
	switch {
	case err != nil:
		return err
	case r.Active():
		return usageerr.Errorf("items cannot be spread during a migration; nothing was changed; finish it or roll it back first")
	}
	return CheckRegions(ctx, m, cfg)
}

// CheckRegions fails unless the instances of all regions could follow a new move of slots or items in this region. A
// move that has begun needs no other region.
func CheckRegions(ctx context.Context, m *slots.Mover, cfg config.Config) error {
	first := m.First
	pending, err1 := m.Pending(ctx)
	p, err2 := settings.Read(ctx, first.Tables())
	topology, err3 := tier5.ReadTopology(ctx, first.Tables())
	switch err := errors.Join(err1, err2, err3); {
	case err != nil || pending != nil:
		return err
	case !cfg.Needs().Regions && (len(p.Regions) > 0 || len(topology.Regions) > 1):
		return usageerr.Errorf("these databases are one region of tier 5; give the configuration that lists all regions; nothing was changed")
	case !cfg.Needs().Regions:
		return nil
	case !topology.Has(cfg.Region):
		return usageerr.Errorf("region %s has not served with this version of likectl; start its instances first; nothing was changed", cfg.Region)
	}
	for _, name := range topology.Regions {
		other, err := planner.Region(cfg, topology, name)
		if err != nil {
			return usageerr.Errorf("%v; nothing was changed", err)
		}
		a, err := OpenStores(ctx, other, planner.Databases, nil)
		if err != nil {
			return err
		}
		if err := errors.Join(migrate.RequireReady(ctx, a.Migration.Registry, cfg.Regions[cfg.RegionNumber()]), a.Close(ctx)); err != nil {
			return usageerr.Mark(fmt.Errorf("region %s: %w", name, err))
		}
	}
	return nil
}

// RecordForRegions makes every database of a home region record the changes of its items for the other regions. Call it
// before items move, because those regions may not have used a new database yet.
func RecordForRegions(ctx context.Context, m *slots.Mover, cfg config.Config) error {
	if !cfg.Needs().Regions {
		return nil
	}
	all := slots.CatalogOf(m.Databases)
	topology, err := tier5.ReadTopology(ctx, all[0])
	for _, name := range topology.Regions {
		for _, db := range all[1:] {
			if err == nil && topology.Home == cfg.Region && name != cfg.Region {
				err = db.Follow(ctx, tier5.FollowerName(name), tables.Spreadable())
			}
		}
	}
	return err
}

// settledSlots returns the newest slot map that any database has. It fails while slots are being moved.
func (a *Assembly) settledSlots(ctx context.Context) (shard.Map, error) {
	newest := store.SlotMap{Home: a.Stores.Slots}
	for _, db := range a.Postgres {
		m, _, err := db.SlotMap(ctx)
		if err != nil {
			return shard.Map{}, err
		}
		if m.Version > newest.Version {
			newest = m
		}
	}
	if settled := newest.In(store.SlotSettled); settled.Len() < shard.Slots {
		return shard.Map{}, errors.New("slots are being moved between databases; wait until `likectl slots list` shows all of them settled")
	}
	return newest.Home, nil
}
