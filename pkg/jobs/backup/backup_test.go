package backup_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"likectl/pkg/jobs/backup"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlite"
	containers "likectl/testcontainers"
)

func TestMain(m *testing.M) { containers.Main(m) }

func openSQLite(t *testing.T) *sqlite.Store {
	t.Helper()
	db, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "likes.db"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return db
}

func like(t *testing.T, db *sqlite.Store, user likes.UserID, items int) {
	t.Helper()
	var writes []store.Write
	for id := range likes.ItemID(items) {
		clock := likes.Clock(1<<40 + id)
		edge := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: id + 1}, User: user}
		writes = append(writes, store.Write{Edge: edge, Liked: true, Clock: clock, LikedAt: clock.Time()})
	}
	require.NoError(t, db.Commit(t.Context(), store.Commit{Replay: true, Writes: writes}, make([]store.Written, len(writes))))
}

func source(slots shard.Map, dbs ...*sqlite.Store) backup.Source {
	s := backup.Source{Tier: 1, CatchUp: func(context.Context) error { return nil }, Slots: func(context.Context) (shard.Map, error) { return slots, nil }}
	for _, db := range dbs {
		s.Databases = append(s.Databases, db.Tables())
	}
	return s
}

func write(t *testing.T, s backup.Source) []byte {
	t.Helper()
	var file bytes.Buffer
	require.NoError(t, s.Write(t.Context(), &file))
	return file.Bytes()
}

func check(file []byte) (backup.Summary, error) {
	return backup.Check(bytes.NewReader(file), new(backup.Progress))
}

func TestItemsMayBeginWithoutTheColumnLocked(t *testing.T) {
	db := openSQLite(t)
	_, _, err := db.PutItem(t.Context(), store.ItemChange{Item: likes.Item{Type: 1, ID: 2}, Locked: new(true)})
	require.NoError(t, err)

	const unlocked = `{"table":"items","columns":["item_type","item_id","owner_id","level","state","hide_counts"]}` + "\n1\t1\t0\t1\t1\t0\n"
	summary, err := check(edited(t, write(t, source(shard.Map{}, db)), func(text string) string {
		text = strings.Replace(text, `{"table":"items"`, unlocked+`{"table":"items"`, 1)
		text, _, _ = strings.Cut(text, `{"sha256"`)
		return fmt.Sprintf("%s{\"sha256\":\"%x\"}\n", text, sha256.Sum256([]byte(text)))
	}))
	require.NoError(t, err)
	require.EqualValues(t, 2, summary.Items)
}

// edited returns a file with other text, compressed properly.
func edited(t *testing.T, file []byte, edit func(string) string) []byte {
	t.Helper()
	r, err := zstd.NewReader(bytes.NewReader(file))
	require.NoError(t, err)
	defer r.Close()
	text, err := io.ReadAll(r)
	require.NoError(t, err)
	return zstd.EncodeTo(nil, []byte(edit(string(text))))
}

func TestEveryCutAndEveryChangedByteIsRefused(t *testing.T) {
	db := openSQLite(t)
	like(t, db, 7, 3)
	file := write(t, source(shard.Map{}, db))
	whole, err := check(file)
	require.NoError(t, err)
	require.EqualValues(t, 3, whole.Likes)
	for i := range file {
		_, err := check(file[:i])
		require.ErrorIs(t, err, backup.ErrBadFile, "cut at %d", i)
		flipped := slices.Clone(file)
		flipped[i] ^= 0x04
		// A few bits of a zstd frame do not affect its contents.
		if sum, err := check(flipped); err == nil {
			require.Equal(t, whole, sum, "byte %d", i)
		} else {
			require.ErrorIs(t, err, backup.ErrBadFile, "byte %d", i)
		}
	}
	replace := func(old, with string) []byte {
		return edited(t, file, func(s string) string { return strings.Replace(s, old, with, 1) })
	}
	for want, file := range map[string][]byte{
		"checksum does not match": replace("\t7\t", "\t8\t"),
		"is not a row of edges":   replace("\t7\t", "\t7\t7\t"),
		"format version 2":        replace(`"version":1`, `"version":2`),
		"up to version 2":         replace(`"version":1`, `"version":3`),
		"does not know":           replace(`"follows"`, `"pins"`),
		"followed by something":   slices.Concat(file, file),
		"likectl import":          []byte("user_id,item_id\n1,2\n"),
		"does not begin like":     zstd.EncodeTo(nil, []byte("user_id,item_id\n")),
	} {
		_, err := check(file)
		require.ErrorIs(t, err, backup.ErrBadFile)
		require.ErrorContains(t, err, want)
	}
}

func TestTheWritersFailureReachesTheReader(t *testing.T) {
	db := openSQLite(t)
	s := source(shard.Map{}, db)
	fails := func(want string) {
		t.Helper()
		var file bytes.Buffer
		require.Error(t, s.Write(t.Context(), &file))
		_, err := check(file.Bytes())
		require.ErrorContains(t, err, want)
		require.NotErrorIs(t, err, backup.ErrBadFile)
	}
	s.Registers = db.EdgeRegisters()
	require.NoError(t, db.BeginErase(t.Context(), []likes.UserID{7}, 8))
	fails("users were being merged")
	s.CatchUp = func(context.Context) error { return errors.New("before the header") }
	fails("before the header")
}

func TestABackupIsOneSnapshotWithoutRowsThatMovedAway(t *testing.T) {
	first, second := openSQLite(t), openSQLite(t)
	like(t, first, 1, 100)
	like(t, second, 1, 100)
	slots, err := shard.Even(2)
	require.NoError(t, err)
	s, calls := source(slots, first, second), 0
	s.Slots = func(context.Context) (shard.Map, error) {
		if calls++; calls == 2 { // the snapshots are open
			like(t, first, 2, 100)
		}
		return slots, nil
	}
	sum, err := check(write(t, s))
	require.NoError(t, err)
	require.EqualValues(t, 100, sum.Likes)
}
