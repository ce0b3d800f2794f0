// Package feedtest gives tests a change feed over each SQL store.
package feedtest

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/fold"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore/outbox"
	containers "likectl/testcontainers"
)

// Database is either SQL store.
type Database interface {
	changes.Database
	multidb.DB
	store.Transfer
	store.CatalogWriter
	outbox.ListReader
	Close() error
}

// Rig is an empty store that does not record yet.
type Rig struct {
	T    *testing.T
	DB   Database
	Feed *changes.Feed
}

// Each runs a test on SQLite and on Postgres.
func Each(t *testing.T, test func(*testing.T, Rig)) {
	t.Parallel()
	t.Run("sqlite", func(t *testing.T) { t.Parallel(); test(t, SQLite(t)) })
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		test(t, Postgres(t, containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)))
	})
}

// Postgres returns a rig on a database that has the schema.
func Postgres(t *testing.T, dsn string) Rig {
	db, err := postgres.Open(t.Context(), postgres.Config{DSN: dsn, MaxConns: 6, Writers: 2, StatementTimeout: time.Minute})
	require.NoError(t, err)
	return rig(t, db)
}

// SQLite returns a rig that needs no server.
func SQLite(t *testing.T) Rig { return SQLiteAt(t, filepath.Join(t.TempDir(), "likes.db")) }

// SQLiteAt returns a rig on a new file.
func SQLiteAt(t *testing.T, path string) Rig {
	db, err := sqlite.Open(t.Context(), path)
	require.NoError(t, err)
	return rig(t, db)
}

func rig(t *testing.T, db Database) Rig {
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return Rig{t, db, &changes.Feed{
		Databases: []changes.Database{db}, Registers: func() bool { return false }, Instance: "test", Retention: time.Hour,
		Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Edges: db, Catalog: db, Types: likes.DefaultItemTypes(),
	}}
}

// Go runs work until stop is called or the test ends.
func (r Rig) Go(work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(r.T.Context())
	var running sync.WaitGroup
	running.Go(func() { work(ctx) })
	stop = func() { cancel(); running.Wait() }
	r.T.Cleanup(stop)
	return stop
}

// Write returns a like or an unlike of a post.
func Write(op likes.Op, user, item int, at time.Time) likes.Mutation {
	edge := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(item)}, User: likes.UserID(user)}
	return likes.Mutation{Op: op, Edge: edge, Fixed: likes.ClockAt(at, 1)}
}

// Replay commits mutations in one transaction.
func (r Rig) Replay(ms ...likes.Mutation) {
	var f fold.Folder
	writes := f.Replay(ms)
	require.NoError(r.T, r.DB.Commit(r.T.Context(), store.Commit{Replay: true, Writes: writes}, f.Written()))
}

// Erase erases a user, or merges the user into another.
func (r Rig) Erase(user, into likes.UserID) {
	err := r.DB.BeginErase(r.T.Context(), []likes.UserID{user}, into)
	for e := (store.Erasure{}); err == nil && e.Finished.IsZero(); {
		e, err = r.DB.StepErase(r.T.Context(), user, 1000)
	}
	require.NoError(r.T, err)
}
