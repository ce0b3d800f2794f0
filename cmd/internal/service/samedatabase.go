package service

import (
	"context"

	"likectl/migrate/planner"
	"likectl/pkg/config"
)

// A copy of a database has its original's migration record, whose files lead back to the original.

// movedConfig is [planner.MovedConfig], but treats a file that names another database like a missing one.
func (a *Assembly) movedConfig(ctx context.Context, own config.Config) (config.Config, error) {
	moved, err := planner.MovedConfig(own, &a.Migration.Record, a.options.Serve)
	if err != nil || !a.Stores.Answered() { // the record is then this data folder's own
		return moved, err
	}
	side := planner.OpenSides(own, &a.Migration.Record)[0]
	err = planner.RequireSameDatabase(ctx, a.shared, a.Config, moved, side)
	needsFile := a.options.Serve || side.Needs().Registers || own.Postgres.DSN == ""
	if err == nil || needsFile {
		return moved, err
	}
	side.File = ""
	return planner.Load(own, side)
}
