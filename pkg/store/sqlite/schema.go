package sqlite

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"time"

	"github.com/pressly/goose/v3"
	"modernc.org/sqlite"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

//go:embed migrations/*.sql
var migrations embed.FS

// schemaTable names the table that records which migrations have been applied.
const schemaTable = "likectl_schema"

// SchemaUp applies the pending steps of the schema, each in a transaction, and returns them. It creates a
// missing file with mode 0600. [Open] migrates the schema automatically.
func SchemaUp(ctx context.Context, file string) ([]store.Migration, error) {
	if err := createPrivate(file); err != nil {
		return nil, likes.Errorf(likes.ErrUnavailable, "create database: %w", err)
	}
	var done []store.Migration
	err := withSchema(ctx, file, func(s schema) error {
		if err := s.recordPending(ctx); err != nil {
			return err
		}
		applied, err := s.Up(ctx)
		for _, m := range applied {
			done = append(done, migrationOf(m.Source, time.Now().UTC()))
		}
		if err != nil {
			return err
		}
		_, err = s.db.ExecContext(ctx, string(createByTime))
		return err
	})
	return done, err
}

// SchemaStatus lists all migrations that this program knows, and those that a later one has applied. It returns an
// error if the file is missing.
func SchemaStatus(ctx context.Context, file string) ([]store.Migration, error) {
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("schema of %s: there is no such database yet; likectl serve creates it", file)
	}
	var all []store.Migration
	err := withSchema(ctx, file, func(s schema) error {
		status, err := s.Status(ctx)
		for _, m := range status {
			all = append(all, migrationOf(m.Source, m.AppliedAt))
		}
		all = append(all, s.later...)
		return err
	})
	return all, err
}

func migrationOf(source *goose.Source, applied time.Time) store.Migration {
	name := path.Base(source.Path)
	text, _ := migrations.ReadFile("migrations/" + name) // the file is embedded
	return store.Migration{Version: source.Version, Name: name, AppliedAt: applied, OldestCompatible: tables.DeclaredOldest(string(text))}
}

// schema is the schema of an open file.
type schema struct {
	*goose.Provider
	db      *sql.DB
	version int64
	later   []store.Migration // applied, and unknown to this program
}

// recordPending records which releases the pending migrations allow. A record has no effect until its migration is applied.
func (s schema) recordPending(ctx context.Context) error {
	for _, source := range s.ListSources() {
		if source.Version <= s.version {
			continue
		}
		m := migrationOf(source, time.Time{})
		if m.OldestCompatible == 0 {
			continue
		}
		if _, err := s.db.ExecContext(ctx, string(createNotes)+";"+tables.RecordOldestSQL(m)); err != nil {
			return err
		}
	}
	return nil
}

func laterSteps(ctx context.Context, db *sql.DB, known int64) ([]store.Migration, error) {
	rows, err := db.QueryContext(ctx, tables.LaterMigrationsSQL(known)) //nolint:rowserrcheck // tables.ScanMigrations checks it
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	return tables.ScanMigrations(rows)
}

// withSchema opens the file, refuses a schema that needs a newer program, and runs fn.
func withSchema(ctx context.Context, file string, fn func(schema) error) (err error) {
	connector, err := sqlite.NewConnector(dsn(file, commonPragmas+"&_txlock=immediate"))
	if err != nil {
		return fmt.Errorf("open database %s: %w", file, err)
	}
	db := sql.OpenDB(connector)
	defer func() { err = errors.Join(err, db.Close()) }()

	steps, err := fs.Sub(migrations, "migrations")
	if err != nil {
		return err
	}
	p, err := goose.NewProvider(goose.DialectSQLite3, db, steps,
		goose.WithTableName(schemaTable), goose.WithDisableGlobalRegistry(true))
	if err != nil {
		return fmt.Errorf("read the schema's steps: %w", err)
	}

	current, known, err := p.GetVersions(ctx)
	var later []store.Migration
	if err == nil && current > known {
		later, err = laterSteps(ctx, db, known)
	}
	if oldest := tables.OldestSchema(later); err == nil && oldest > known {
		return likes.Errorf(likes.ErrUnavailable, "the database %s has schema %d and this likectl knows up to %d: "+
			"a newer version has written it; nothing was changed and its data is safe; run a version that knows schema %d or later",
			file, current, known, oldest)
	}

	if err == nil {
		err = fn(schema{Provider: p, db: db, version: current, later: later})
	}
	if err != nil {
		return likes.Errorf(likes.ErrUnavailable, "schema of %s: %w", file, explain(file, err))
	}
	return nil
}
