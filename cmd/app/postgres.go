package app

import (
	"context"
	"fmt"

	"likectl/cmd/cli"
	"likectl/pkg/config"
	"likectl/pkg/slots"
	"likectl/pkg/store"
	"likectl/pkg/store/clusters"
	"likectl/pkg/store/postgres"
	"likectl/tiers"
)

// openPostgres opens the configured databases and combines them into one store.
func (t *Tier) openPostgres(ctx context.Context, cfg config.Config, serve bool) (err error) {
	s := &t.stores
	s.Engine = tiers.Postgres
	if s.Slots, err = cfg.Postgres.Slots(); err != nil {
		return err
	}
	var all []clusters.DB
	var maps []store.SlotMaps
	for i, dsn := range cfg.Postgres.DSNs() {
		db, err := t.openOne(ctx, cfg, dsn, serve)
		if err != nil {
			return fmt.Errorf("database %d: %w", i, err)
		}
		if i == 0 {
			t.shared = db
		}
		t.postgres = append(t.postgres, db)
		s.Databases, all, maps = append(s.Databases, db), append(all, db), append(maps, db)
	}
	if cfg.Needs().Log {
		err = t.followSlots(ctx, cfg, maps, serve)
	} else {
		err = alone(ctx, t.shared)
	}
	switch {
	case err != nil:
	case len(all) == 1:
		s.All = t.shared
	case s.Follow != nil:
		s.All, err = clusters.Following(s.Follow, all)
	default:
		s.All, err = clusters.New(s.Slots, all)
	}
	if err == nil {
		t.Backend = fmt.Sprint(s.All)
	}
	return err
}

// followSlots follows the map of slots that the databases have, if any instance has given them one.
func (t *Tier) followSlots(ctx context.Context, cfg config.Config, maps []store.SlotMaps, serve bool) error {
	if err := t.alignSlots(ctx, cfg, maps); err != nil {
		return asUsage(err)
	}
	follow, run, err := slots.Join(ctx, maps, t.stores.Slots, serve, t.log)
	if err != nil || follow == nil {
		return asUsage(err)
	}
	home := follow.Map().Home
	if home != t.stores.Slots && cfg.Postgres.SlotsGiven() {
		t.log.Warn("slots have been moved: the slots in postgres.clusters are ignored in favor of the databases' own map; `likectl slots list` " +
			"shows it")
	}
	t.stores.Slots, t.stores.Follow = home, follow
	t.opened.Go(ctx, "map of slots", run)
	return nil
}

// openReplica opens the standby that serves reads while the primary is down. If it is down or lagging now, it is used
// once it recovers.
func (t *Tier) openReplica(ctx context.Context, cfg config.Config) error {
	c := cfg.Postgres.Store(cfg.Postgres.ReplicaDSN)
	c.SchemaUp, c.Logger, c.Late = schemaUp(cfg), t.log, true
	replica, err := postgres.OpenReplica(ctx, c)
	if err != nil {
		return fmt.Errorf("postgres.replica_dsn: %w", err)
	}
	t.opened.Push("replica", func(ctx context.Context) error { return within(ctx, replica.Close) })
	t.stores.Replica, t.stores.LogEnd = replica, t.shared.LogEnd
	return nil
}

// alone rejects a configuration that names only one of a service's databases. An erasure would otherwise miss likes
// and still report success.
func alone(ctx context.Context, db *postgres.Store) error {
	m, _, err := db.SlotMap(ctx)
	if err != nil {
		return err
	}
	if n := m.Home.Clusters(); m.Version > 0 && n > 1 {
		return cli.Usagef("%v is one of %d databases of tier 3: give the service's configuration with -c; nothing was changed", db, n)
	}
	return nil
}

// openOne opens one database of several.
func (t *Tier) openOne(ctx context.Context, cfg config.Config, dsn config.Secret, serve bool) (*postgres.Store, error) {
	cfg.Postgres.DSN = dsn
	late := serve && cfg.Needs().Log
	c := cfg.Postgres.Store(dsn)
	c.Writers, c.SchemaUp, c.Logger = cfg.Writers(), schemaUp(cfg), t.log
	c.Cached, c.FollowCached, c.Late = cfg.Needs().Cache, !serve, late
	c.Writer = t.side.Writer(!serve)
	if late {
		c.Accept = t.key.Accept
	}
	if cfg.Needs().Log {
		c.Topic = cfg.Kafka.Topic
	}
	db, err := postgres.Open(ctx, c)
	if err != nil {
		return nil, Unreached(cfg, err)
	}
	t.opened.Push("postgres", func(ctx context.Context) error { return within(ctx, db.Close) })
	return db, nil
}
