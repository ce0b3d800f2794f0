package planner

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore/tables"
)

// ThroughServer wraps c so that it refuses to start a move between SQLite and Postgres. Such a move must be
// controlled through the server, because the migration record in Postgres goes stale once SQLite takes over.
func ThroughServer(cfg config.Config, c migrate.Control) migrate.Control {
	plan := c.Plan
	c.Plan = func(ctx context.Context, from migrate.Side, q migrate.Request) (*migrate.Plan, error) {
		p, err := plan(ctx, from, q)
		if err == nil && q.Execute && migrate.CrossesStores(p.Route) {
			err = NeedsAdmin(cfg)
		}
		return p, err
	}
	return c
}

// NeedsAdmin returns the error with which [ThroughServer] refuses a move.
func NeedsAdmin(cfg config.Config) error {
	return invalid("a move between SQLite and Postgres is run through the server: add --admin http://%s", cfg.AdminListen)
}

// checkOtherStore checks the target store of a move between SQLite and Postgres.
func (p planner) checkOtherStore(ctx context.Context, side migrate.Side) error {
	cfg, err := Load(p.own, side)
	if err != nil {
		return invalid("%v", err)
	}
	if n := len(cfg.Postgres.DSNs()); n > 1 {
		p.Fail("databases", fmt.Sprintf("the target names %d databases", n), "a migration fills one",
			"migrate with one database, then add others with `likectl slots move`; or use likectl backup and likectl restore")
		return nil
	}
	if running, err := p.reg.Peers(ctx, aliveFor); err != nil {
		return err
	} else if len(running) > 1 {
		p.Fail("instances", fmt.Sprintf("%d instances are running", len(running)), "SQLite serves one process", "stop all but one")
	}
	name, advice := datadir.DatabaseIn(cfg.Data), "move that file and migration.json out of the data folder"
	if side.Embedded {
		err = p.checkSQLite(ctx, name, RecordIn(cfg.Data))
	} else {
		name, advice = "the target database", "name a new database, and run `"+Command("likectl schema up", cfg)+"`"
		err = p.checkPostgres(ctx, cfg, side)
	}
	if err != nil {
		p.Fail("target store", fmt.Sprintf("%s: %v", name, err), "the service cannot be copied into it", advice)
	}
	return nil
}

func (p planner) checkSQLite(ctx context.Context, path, record string) error {
	file, err := migrate.OpenFile(record)
	if err != nil {
		return err
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return p.checkRegistry(ctx, file)
	}
	db, err := sqlite.Open(ctx, path)
	if err != nil {
		return err
	}
	return errors.Join(migrate.CheckTarget(ctx, p.t.Stores.Databases[0].Tables(), db.Tables()), p.checkRegistry(ctx, file), db.Close())
}

func (p planner) checkPostgres(ctx context.Context, cfg config.Config, side migrate.Side) error {
	c := cfg.Postgres.Store(cfg.Postgres.DSN)
	c.Passive, c.Writer, c.SchemaUp = true, side.Writer(true), Command("likectl schema up", cfg)
	db, err := postgres.Open(ctx, c)
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }() // read-only, so a close error loses nothing
	if err := migrate.CheckTarget(ctx, p.t.Stores.Databases[0].Tables(), db.Tables()); err != nil {
		return err
	}
	// Do not look for running instances if an earlier migration took the database out of service. Its list of instances
	// is outdated, and includes this instance.
	if note, err := db.Tables().Note(ctx, tables.Closed); err != nil {
		return err
	} else if note == "" {
		return errors.Join(RefuseRunning(ctx, db), p.checkRegistry(ctx, db))
	}
	return p.checkRegistry(ctx, db)
}

// checkRegistry rejects a target whose migration record would look newer than this service's.
func (p planner) checkRegistry(ctx context.Context, reg migrate.Registry) error {
	ours, err1 := migrate.Load(ctx, p.reg)
	theirs, err2 := migrate.Load(ctx, reg)
	if err := errors.Join(err1, err2); err != nil || theirs.Sequence <= ours.Sequence {
		return err
	}
	return errors.New("it has the record of another service's migration")
}

// aliveFor is how long after its last heartbeat an instance counts as running.
const aliveFor = 20 * time.Second

// RefuseRunning fails if a server is using the store. A restore or migration replaces the store's key for hashing users, and a
// running server would keep using the old key.
func RefuseRunning(ctx context.Context, reg migrate.Registry) error {
	running, err := reg.Peers(ctx, aliveFor)
	if err == nil && len(running) > 0 {
		err = likes.Errorf(likes.ErrInvalid, "a server is running on it (%s); stop it first, or if it was killed wait %v", running[0].Name, aliveFor)
	}
	return err
}
