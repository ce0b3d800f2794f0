package installation

import (
	"cmp"
	"context"
	"fmt"

	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/store/postgres"
	"likectl/pkg/usage"
)

// A copy of a database has its original's migration record, whose files lead back to the original.

// movedConfig is [sides.MovedConfig], but treats a file that names another database like a missing one.
func (t *Tier) movedConfig(ctx context.Context, own config.Config) (config.Config, error) {
	moved, err := sides.MovedConfig(own, &t.Record, t.options.Serve)
	if err != nil || !t.Stores.Answered() { // the record is then this data folder's own
		return moved, err
	}
	side := sides.Open(own, &t.Record)[0]
	err = requireSameDatabase(ctx, t.shared, t.Config, moved, side)
	needsFile := t.options.Serve || side.Needs().Registers || own.Postgres.DSN == ""
	if err == nil || needsFile {
		return moved, err
	}
	side.File = ""
	return sides.Load(own, side)
}

// requireSameDatabase fails if next, the configuration of a side, leads away from db, which is the first database of cfg.
// It allows the moves that do change the database: between SQLite and Postgres, and out of a region.
func requireSameDatabase(ctx context.Context, db *postgres.Store, cfg, next config.Config, side migrate.Side) error {
	onPostgres := db != nil && next.Postgres.DSN != ""
	leavesRegion := cfg.Region != "" && cfg.Region != cmp.Or(next.Region, side.Region)
	if !onPostgres || leavesRegion || next.Postgres.DSN == cfg.Postgres.DSN {
		return nil
	}
	c := next.Postgres.Store(next.Postgres.DSN)
	c.Passive = true
	c.AllowUnsafe = true
	c.Writer = side.Writer(true)
	other, err := postgres.Open(ctx, c)
	if err != nil {
		return fmt.Errorf("this store's migration to %v leads to %s, whose database cannot be opened; nothing was changed: %w", side, next.File(), err)
	}
	defer func() { _ = other.Close() }() // read-only, so a close error loses nothing
	same, err := db.SameDatabase(ctx, other)
	if err != nil || same {
		return err
	}
	return usage.Errorf("this store's migration leads to %s, which names another database than %v; nothing was changed; "+
		"give a configuration of %v for this database; if it is a copy, follow docs/backup.md#a-staging-copy", next.File(), db, side)
}
