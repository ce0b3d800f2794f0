package app

import (
	"context"
	"errors"
	"time"

	"likectl/cmd/cli"
	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/likes"
	"likectl/pkg/placement"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/tables"
)

// refusalTimeout limits all queries of [Refusal] together.
const refusalTimeout = 30 * time.Second

// Refusal returns the error, if any, with which serve would reject these databases. It changes nothing, and returns
// nil if they cannot be read.
func Refusal(ctx context.Context, cfg config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, refusalTimeout)
	defer cancel()
	var err error
	if cfg.Postgres.DSN == "" {
		err = embeddedRefusal(ctx, cfg)
	} else {
		err = postgresRefusal(ctx, cfg)
	}
	if errors.Is(err, likes.ErrInvalid) || cli.CodeOf(err) == cli.Usage {
		return err
	}
	return nil
}

func embeddedRefusal(ctx context.Context, cfg config.Config) error {
	record, err := migrate.OpenFile(sides.RecordIn(cfg.Data))
	if err != nil {
		return err
	}
	return sqlite.View(ctx, datadir.DatabaseIn(cfg.Data), func(db *sqlite.Store) error {
		return refusal(ctx, cfg, record, anySchema{db}, db)
	})
}

// anySchema is a database whose schema may be older than tier 4. serve would add the empty table.
type anySchema struct{ *sqlite.Store }

func (s anySchema) Placements(ctx context.Context) ([]store.Placement, error) {
	all, _ := s.Store.Placements(ctx)
	return all, nil
}

func postgresRefusal(ctx context.Context, cfg config.Config) error {
	var first *postgres.Store
	var all []store.Walker
	for _, dsn := range cfg.Postgres.DSNs() {
		c := cfg.Postgres.Store(dsn)
		c.Passive, c.AllowUnsafe = true, true
		db, err := postgres.Open(ctx, c)
		if err != nil {
			return nil // doctor's own session reports it
		}
		defer func() { _ = db.Close() }() // read-only, so a close error loses nothing
		if all = append(all, db); first == nil {
			first = db
		}
	}
	return refusal(ctx, cfg, first, first, all...)
}

// firstDatabase holds the data that is not partitioned by slot.
type firstDatabase interface {
	placement.Database
	Tables() tables.Store
}

// refusal repeats the checks of [Tier.open]: the migration record, a closed store, and the placement.
func refusal(ctx context.Context, cfg config.Config, registry migrate.Registry, first firstDatabase, all ...store.Walker) error {
	record, err := migrate.Load(ctx, registry)
	if err != nil {
		return err
	}
	if record.Exists() && !sides.Matches(cfg, &record, record.Open()[0]) {
		moved, err := sides.MovedConfig(cfg, &record, true)
		if err != nil || moved.Postgres.DSN != cfg.Postgres.DSN { // then these databases are not served
			return err
		}
		cfg = moved
	}
	if why, _ := first.Tables().Note(ctx, tables.Closed); why != "" && (!record.Active() || !record.Exclusive()) {
		return likes.Errorf(likes.ErrInvalid, "%s", why)
	}
	for _, edges := range all {
		if _, err := placement.Check(ctx, cfg, first, edges, record.Active()); err != nil {
			return err
		}
	}
	return nil
}
