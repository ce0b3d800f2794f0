package service

import (
	"context"

	"likectl/migrate/tiermove"
	"likectl/pkg/config"
)

// A copy of a database has its original's migration record, whose files lead back to the original.

// movedConfig is [tiermove.MovedConfig], but treats a file that names another database like a missing one.
func (t *Tier) movedConfig(ctx context.Context, own config.Config) (config.Config, error) {
	moved, err := tiermove.MovedConfig(own, &t.Record, t.options.Serve)
	if err != nil || !t.Stores.Answered() { // the record is then this data folder's own
		return moved, err
	}
	side := tiermove.OpenSides(own, &t.Record)[0]
	err = tiermove.RequireSameDatabase(ctx, t.shared, t.Config, moved, side)
	needsFile := t.options.Serve || side.Needs().Registers || own.Postgres.DSN == ""
	if err == nil || needsFile {
		return moved, err
	}
	side.File = ""
	return tiermove.Load(own, side)
}
