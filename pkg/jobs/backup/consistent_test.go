package backup_test

import (
	"bytes"
	"context"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/jobs/backup"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore/tables"
)

// busyRegisters change the store while their only page is read.
type busyRegisters struct {
	store.Registers
	meanwhile func()
}

var post = likes.Item{Type: 1, ID: 1}

func (r busyRegisters) Scan(context.Context, []byte, int) ([]store.SlotEdge, []byte, error) {
	r.meanwhile()
	return tables.Map([]likes.UserID{7, 8}, func(u likes.UserID) store.SlotEdge {
		return store.SlotEdge{Edge: likes.Edge{Counter: likes.Likes, Item: post, User: u}, Register: likes.Register{Liked: true, Clock: 1}}
	}), nil, nil
}

func erase(t *testing.T, db *sqlite.Store, user, into likes.UserID) {
	t.Helper()
	require.NoError(t, db.BeginErase(t.Context(), []likes.UserID{user}, into))
	e, err := db.StepErase(t.Context(), user, 100)
	require.NoError(t, err)
	require.False(t, e.Finished.IsZero())
}

// restored returns a new store with a backup's tables, and the users whose likes were replayed.
func restored(t *testing.T, file []byte) (db *sqlite.Store, likers []likes.UserID) {
	t.Helper()
	sum, err := check(file)
	require.NoError(t, err)
	db = openSQLite(t)
	target := backup.Target{Databases: []tables.Store{db.Tables()}, ItemTypes: db, Apply: func(_ context.Context, ms []likes.Mutation) []likes.Result {
		likers = tables.Map(ms, func(m likes.Mutation) likes.UserID { return m.Edge.User })
		return nil
	}}
	require.NoError(t, target.Restore(t.Context(), bytes.NewReader(file), sum, new(backup.Progress)))
	return db, likers
}

func TestVisibilityAndErasuresAreAsNewAsTheEdges(t *testing.T) {
	db := openSQLite(t)
	s := source(shard.Map{}, db)
	s.Registers = busyRegisters{meanwhile: func() {
		_, _, err := db.PutItem(t.Context(), store.ItemChange{Item: post, Level: visibility.Private})
		require.NoError(t, err)
		erase(t, db, 7, 0)
	}}
	again, likers := restored(t, write(t, s))
	require.Equal(t, []likes.UserID{8}, likers)
	var facts [1]visibility.Facts
	require.NoError(t, again.Facts(t.Context(), visibility.Anonymous, []likes.Item{post}, facts[:]))
	require.Equal(t, visibility.Private, facts[0].Level)
}

func TestAUserErasedAfterTheSnapshotKeepsTheNameOfItsLikes(t *testing.T) {
	db, name := openSQLite(t), []tables.Row{{N: [9]int64{7, 1}, Bytes: "ann"}}
	like(t, db, 7, 1)
	require.NoError(t, db.Tables().Write(t.Context(), tables.Batch{Table: tables.TextIDs, Put: name}))
	s, calls := source(shard.Map{}, db), 0
	s.Slots = func(context.Context) (shard.Map, error) {
		if calls++; calls == 2 { // the snapshot is open
			erase(t, db, 7, 0)
		}
		return shard.Map{}, nil
	}
	again, likers := restored(t, write(t, s))
	require.Equal(t, []likes.UserID{7}, likers)
	names, err := again.Tables().Scan(t.Context(), tables.TextIDs, nil, 2)
	require.NoError(t, err)
	require.Equal(t, name, names)
}

func TestAMergeWithinABackupRefusesIt(t *testing.T) {
	db := openSQLite(t)
	s := source(shard.Map{}, db, openSQLite(t))
	s.CatchUp = func(context.Context) error { erase(t, db, 7, 8); return nil }
	require.ErrorContains(t, s.Write(t.Context(), io.Discard), "being merged")
	s.CatchUp = context.Cause
	write(t, s)
}

func TestAMergeOfItemsRefusesABackup(t *testing.T) {
	db := openSQLite(t)
	s := source(shard.Map{}, db)
	record := func(from likes.ItemID, finished bool) error {
		_, err := db.PutItemMerge(t.Context(), likes.Item{Type: 1, ID: from}, post, finished)
		return err
	}
	require.NoError(t, record(2, false))
	require.ErrorContains(t, s.Write(t.Context(), io.Discard), "being merged", "it began before")
	require.NoError(t, record(2, true))
	write(t, s)
	s.CatchUp = func(context.Context) error { return record(3, true) }
	require.ErrorContains(t, s.Write(t.Context(), io.Discard), "being merged", "it began and ended meanwhile")
}
