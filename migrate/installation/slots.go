package installation

import (
	"context"
	"errors"
	"fmt"

	"likectl/migrate"
	"likectl/migrate/installation/profile"
	"likectl/pkg/config"
	"likectl/pkg/placement"
	"likectl/pkg/slots"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/usage"
	"likectl/tiers/tier5"
)

// OpenSlots returns a slot mover and the names of the configured databases. It also opens Kafka if log is true.
func OpenSlots(ctx context.Context, cfg config.Config, log bool) (m *slots.Mover, names []string, closeAll func(context.Context) error, err error) {
	if !cfg.Needs().Log || cfg.Postgres.DSN == "" {
		return nil, nil, nil, usage.Errorf("slots exist only from tier 3 on: pass the configuration of the service, as in -c configs/tier3.yaml")
	}
	if log && cfg.Needs().Regions {
		return nil, nil, nil, usage.Errorf("slots cannot be moved at tier 5; nothing was changed; join a region with more databases, and let this one leave")
	}
	t, m := newTier(cfg, Options{}), &slots.Mover{Topic: cfg.Kafka.Topic, Stripes: cfg.Layout().Stripes}
	defer func() { _, err = t.OrClose(ctx, err) }()
	var first *postgres.Store
	for i, dsn := range cfg.Postgres.DSNs() {
		// Leave Cached off: the rows that a move writes are not in any cache.
		db, err := postgres.Open(ctx, postgres.Config{
			DSN: dsn.Reveal(), MaxConns: max(cfg.Postgres.MaxConns, 4), Writers: 1, StatementTimeout: cfg.Postgres.StatementTimeout,
			AllowUnsafe: cfg.Postgres.AllowUnsafe, SchemaUp: schemaUp(cfg), Topic: m.Topic,
		})
		if err != nil {
			return nil, nil, nil, fmt.Errorf("database %d: %w", i, Unreached(cfg, err))
		}
		t.opened.Push("postgres", func(ctx context.Context) error { return closeWithin(ctx, db.Close) })
		if i == 0 {
			m.First, first = db, db
		}
		m.Databases, names = append(m.Databases, db), append(names, db.String())
	}
	if !log {
		return m, names, t.Close, nil
	}
	if r, err := migrate.Load(ctx, first); err != nil {
		return nil, nil, nil, err
	} else if r.Active() {
		return nil, nil, nil, usage.Errorf("slots cannot be moved during a migration; nothing was changed; finish it or roll it back first")
	}
	// Moving slots with the configuration of another tier would lose the counts.
	if _, err := placement.Check(ctx, cfg, first, first, false); err != nil {
		return nil, nil, nil, usage.Mark(err)
	}
	if m.Stripes > 0 {
		if err := migrate.RequireGrowth(ctx, first); err != nil {
			return nil, nil, nil, usage.Mark(err)
		}
	}
	l, err := kafka.Open(ctx, cfg.Kafka.Store())
	if err != nil {
		return nil, nil, nil, err
	}
	t.opened.Push("kafka", func(context.Context) error { return l.Close() })
	m.Log = l
	return m, names, t.Close, nil
}

// CheckSpread fails if items and text ids cannot be spread over the databases: during a migration, at tier 5,
// or while an instance of an older release runs.
func CheckSpread(ctx context.Context, m *slots.Mover, cfg config.Config) error {
	first := sqlstore.SharedOf(m.First)
	r, err1 := migrate.Load(ctx, first)
	p, err2 := profile.Read(ctx, first.Tables())
	regions, err3 := tier5.ReadTopology(ctx, first.Tables())
	switch err := errors.Join(err1, err2, err3); {
	case err != nil:
		return err
	case r.Active():
		return usage.Errorf("items cannot be spread during a migration; nothing was changed; finish it or roll it back first")
	case cfg.Needs().Regions || len(p.Regions) > 0 || len(regions.Regions) > 1:
		return usage.Errorf("items cannot be spread at tier 5, whose regions copy them from the first database; nothing was changed")
	}
	return usage.Mark(migrate.RequireGrowth(ctx, first))
}
