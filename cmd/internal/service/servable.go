package service

import (
	"context"
	"fmt"

	"likectl/cmd/internal/service/backends"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store/servable"
	stored "likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
)

// This file decides whether this process may use its store. Package servable judges what the store has recorded. The
// other checks need the data folder or the log.

// checkServable is the check of a process that opens its store. db and registry are those of the first database.
func checkServable(ctx context.Context, cfg config.Config, serves bool, db tables.Store, registry migrate.Registry) error {
	r, err := migrate.Load(ctx, registry)
	if err != nil {
		return err
	}
	if err := checkHandover(ctx, cfg, db, &r); err != nil {
		return err
	}
	return servable.Check(ctx, servable.Store{Tables: db, Instances: registry}, processOf(cfg, serves, &r))
}

func (a *Assembly) checkServable(ctx context.Context) error {
	if a.options.Restore || a.Databases.ForMigration { // they fill the store
		return nil
	}
	return checkServable(ctx, a.Config, a.options.Serve, a.Databases.Tables()[0], a.Migration.Registry)
}

// processOf describes a process to [servable.Check]. A migrated store chooses its own tier, and a data folder can serve
// any tier that shares its tables, since the start applies what another tier has left.
func processOf(cfg config.Config, serves bool, r *migrate.Record) servable.Process {
	p := servable.Process{Name: InstanceName(cfg), Moves: r.MovesStores()}
	if serves && cfg.Postgres.DSN != "" && !r.Exists() {
		p.Tier = cfg.Tier
	}
	return p
}

// checkHandover refuses a Postgres that has gone back to before the data folder's likes were handed over to it.
func checkHandover(ctx context.Context, cfg config.Config, db tables.Store, r *migrate.Record) error {
	if cfg.Postgres.DSN == "" || r.Exists() || !recordedFolder(cfg.Data).MovedToPostgres() {
		return nil
	}
	closed, err := db.Note(ctx, tables.Closed)
	if err != nil {
		return err
	}
	used, err := tables.FirstUsed(ctx, db)
	restoredFromBackup := closed == "" && used != nil
	if err != nil || restoredFromBackup {
		return err
	}
	return lostHandover("the database", cfg.Data)
}

// readmit repeats the checks of a start after the first database has restarted or failed over.
func (a *Assembly) readmit(ctx context.Context, db tables.Store, registry migrate.Registry) error {
	followed := a.Migration.Current()
	awaitsHandover := followed.MovesStores() && (followed.Mixed() || followed.Open()[0].Embedded)
	if awaitsHandover {
		return nil
	}
	r, err := migrate.Load(ctx, registry)
	if err != nil {
		return err
	}
	if err := checkHandover(ctx, a.Config, db, &r); err != nil {
		return err
	}

	// The list of instances is as old as the database, so it is left out.
	p := processOf(a.Config, true, &r)
	p.Identity = a.Identity()
	if err := servable.Check(ctx, servable.Store{Tables: db}, p); err != nil {
		return err
	}

	// If the database has lost a move to this tier, it must still refuse the lower one.
	return stored.Edit(ctx, db, func(recorded *stored.Profile) {
		if recorded.Tier != 0 {
			recorded.Tier = max(recorded.Tier, p.Tier)
		}
	})
}

// CheckStart is the last check of a server's start, once the instance is listed. It refuses a tier that would miss
// acknowledged likes, and notices an instance of another tier that has started at the same time.
func (a *Assembly) CheckStart(ctx context.Context) error {
	if err := a.checkSpoolIsRead(ctx); err != nil {
		return err
	}
	if !a.Stores.Answered() {
		return nil
	}
	if a.onSQLite() {
		return a.checkLogIsRead(ctx)
	}
	if err := backends.RefuseLostTopics(ctx, a.Config, a.shared); err != nil {
		return err
	}
	return a.checkServable(ctx)
}

// checkSpoolIsRead refuses tier 1 in a data folder whose spool has operations.
func (a *Assembly) checkSpoolIsRead(ctx context.Context) error {
	if a.Config.Needs().Cache || a.Migration.Current().Active() { // the migration's other tier reads it
		return nil
	}
	waiting, err := a.Spooled(ctx)
	if err != nil || waiting == 0 {
		return err
	}
	return usageerr.Errorf("the spool in %s has acknowledged operations (%d), which tier 1 would miss; they are kept; run `%s`, or the server "+
		"that has left them, until likectl_spool_operations is 0; or serve another folder with --data", a.Config.Data, waiting, a.serveAt(2))
}

// checkLogIsRead refuses an embedded tier without a log, if the start could not apply the log that tier 3 has left.
func (a *Assembly) checkLogIsRead(ctx context.Context) error {
	if a.Config.Needs().Log || a.Migration.Current().Active() {
		return nil
	}
	topic, ends, err := a.logEnds(ctx)
	if err != nil {
		return fmt.Errorf("cannot tell whether acknowledged operations wait in the data folder's log; nothing was changed: %w", err)
	}
	waiting, err := a.backlogs.InLog(ctx, topic, ends)
	if err != nil || waiting == 0 {
		return err
	}
	return usageerr.Errorf("the log of tier 3 has acknowledged operations (%d), which tier %d would miss; they are kept; run `%s`, configured as it was, "+
		"until likectl_log_lag_records stays at 0", waiting, a.Config.Tier, a.serveAt(logTier))
}

// serveAt returns the command that serves the same likes at another tier. A migrated service has to be moved there.
func (a *Assembly) serveAt(tier int) string {
	cfg := a.Config
	name := fmt.Sprintf("likectl serve --tier %d", tier)
	if a.Migration.Current().Exists() {
		name = fmt.Sprintf("likectl migrate --to %d --execute", tier)
	}
	if cfg.Postgres.DSN != "" || cfg.File() != "" {
		name = planner.Command(name, cfg)
	}
	if cfg.Postgres.DSN == "" {
		name += " --embedded"
	}
	return name + " --data " + usageerr.Quoted(cfg.Data)
}
