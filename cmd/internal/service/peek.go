package service

import (
	"cmp"
	"context"
	"errors"
	"time"

	"likectl/cmd/internal/service/settings"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers"
)

// peek passes the databases to the callback, without locking or changing them. It does nothing if Postgres cannot be opened.
func peek(ctx context.Context, cfg config.Config, read func(migrate.Registry, []peeked) error) error {
	if cfg.Postgres.DSN == "" {
		record, err := migrate.OpenFile(planner.RecordIn(cfg.Data))
		if err != nil {
			return err
		}
		return sqlite.View(ctx, datadir.DatabaseIn(cfg.Data), func(db *sqlite.Store) error { return read(record, []peeked{anySchema{db}}) })
	}
	var first *postgres.Store
	var all []peeked
	for _, dsn := range cfg.Postgres.DSNs() {
		c := cfg.Postgres.Store(dsn)
		c.Passive, c.AllowUnsafe = true, true
		db, err := postgres.Open(ctx, c)
		if err != nil {
			return nil // the command's own connection reports the error
		}
		defer func() { _ = db.Close() }() // read-only, so a close error loses nothing
		first, all = cmp.Or(first, db), append(all, db)
	}
	return read(first, all)
}

// peekRecorded returns what the store has recorded, or nothing if reading fails.
func peekRecorded(ctx context.Context, cfg config.Config) (rec recorded) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_ = peek(ctx, cfg, func(_ migrate.Registry, all []peeked) error {
		rec, _ = readRecorded(ctx, all[0].Tables())
		named, err := settings.HasNames(ctx, all[0].Tables(), ids.Users) // an earlier release wrote no profile
		rec.IDs.Users = rec.IDs.Users || named
		return err
	})
	return rec
}

// FollowFolder returns the configuration of the Postgres to which a data folder's likes have moved, as a server uses it.
// Otherwise it returns cfg.
func FollowFolder(cfg config.Config) config.Config {
	f := recordedFolder(cfg.Data)
	if cfg.Postgres.DSN != "" || !f.MovedToPostgres() {
		return cfg
	}
	moved, err := planner.MovedConfig(cfg, &f.record, true)
	if err != nil { // [Refusal] reports it
		return cfg
	}
	return moved
}

// Refusal returns the error, if any, with which `likectl serve` would reject the configured databases. It changes nothing, and
// returns nil if the databases cannot be read.
func Refusal(ctx context.Context, cfg config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if err := peek(ctx, cfg, func(r migrate.Registry, all []peeked) error { return refusal(ctx, cfg, r, all) }); errors.Is(err, likes.ErrInvalid) {
		return err
	}
	return nil
}

// anySchema wraps a database that may be too old to have the placements table. It treats a missing table as empty,
// because `likectl serve` would create an empty table.
type anySchema struct{ *sqlite.Store }

func (s anySchema) Placements(ctx context.Context) ([]store.Placement, error) {
	all, _ := s.Store.Placements(ctx)
	return all, nil
}

// peeked is a database that [peek] has opened.
type peeked interface {
	store.Walker
	tiers.PlacedDatabase
	Tables() tables.Store
	Names(ctx context.Context, keys []int64) ([]ids.Entry, error)
}

// refusal makes the same checks as [Assemble]. The configuration must match the migration record, and
// [checkServable] and [tiers.CheckPlacement] must pass.
func refusal(ctx context.Context, cfg config.Config, registry migrate.Registry, all []peeked) error {
	record, err := migrate.Load(ctx, registry)
	if err != nil {
		return err
	}
	if record.Exists() && !planner.Matches(cfg, &record, record.Open()[0]) {
		moved, err := planner.MovedConfig(cfg, &record, true)
		if err != nil {
			return err
		}
		if moved.Postgres.DSN != cfg.Postgres.DSN { // the other checks need the databases of moved
			first, _ := all[0].(*postgres.Store)
			return planner.RequireSameDatabase(ctx, first, cfg, moved, record.Open()[0])
		}
		cfg = moved
	}
	if err := checkServable(ctx, cfg, true, all[0].Tables(), registry); errors.Is(err, likes.ErrInvalid) { // an old schema has no notes
		return err
	}
	for _, edges := range all {
		if _, err := tiers.CheckPlacement(ctx, cfg, all[0], edges, record.Active()); err != nil {
			return err
		}
	}
	return nil
}
