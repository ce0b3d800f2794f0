package planner

import (
	"cmp"
	"context"
	"fmt"

	"likectl/migrate"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store/postgres"
)

// This file keeps the copy of a database from being led to its original.

// RequireSameDatabase fails if next, the configuration of a side, leads away from db, which is the first database of cfg.
// It allows the moves that do change the database: between SQLite and Postgres, and out of a region.
func RequireSameDatabase(ctx context.Context, db *postgres.Store, cfg, next config.Config, side migrate.Side) error {
	onPostgres := db != nil && next.Postgres.DSN != ""
	leavesRegion := cfg.Region != "" && cfg.Region != cmp.Or(next.Region, side.Region)
	if !onPostgres || leavesRegion {
		return nil
	}
	if next.File() != cfg.File() && namesOriginal(ctx, db, next, side) {
		return errOtherDatabase(db, next, side)
	}
	if next.Postgres.DSN == cfg.Postgres.DSN {
		return nil
	}
	other, err := openPassive(ctx, next, next.Postgres.DSN, side)
	if err != nil {
		return fmt.Errorf("this store's migration to %v leads to %s, whose database cannot be opened; nothing was changed: %w", side, next.File(), err)
	}
	defer func() { _ = other.Close() }() // read-only, so a close error loses nothing
	same, err := db.SameDatabase(ctx, other)
	if err != nil || same {
		return err
	}
	return errOtherDatabase(db, next, side)
}

// namesOriginal reports whether db is a copy of the database that is written in a file, and that a variable overrides.
// An address that does not answer proves nothing, because such a file often has a placeholder.
func namesOriginal(ctx context.Context, db *postgres.Store, file config.Config, side migrate.Side) bool {
	written := file.WrittenDSN()
	if written == "" || written == file.Postgres.DSN {
		return false
	}
	other, err := openPassive(ctx, file, written, side)
	if err != nil {
		return false
	}
	defer func() { _ = other.Close() }() // read-only, so a close error loses nothing
	same, err := db.SameDatabase(ctx, other)
	return err == nil && !same && other.HashUser(1) == db.HashUser(1)
}

func openPassive(ctx context.Context, cfg config.Config, dsn config.Secret, side migrate.Side) (*postgres.Store, error) {
	c := cfg.Postgres.Store(dsn)
	c.Passive = true
	c.AllowUnsafe = true
	c.Writer = side.Writer(true)
	return postgres.Open(ctx, c)
}

func errOtherDatabase(db *postgres.Store, next config.Config, side migrate.Side) error {
	return usageerr.Errorf("this store's migration leads to %s, which names another database than %v; nothing was changed; "+
		"give a configuration of %v for this database; if it is a copy, follow docs/backup.md#a-staging-copy", next.File(), db, side)
}
