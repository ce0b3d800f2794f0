package sqlite_test

import (
	"bytes"
	"database/sql"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/suites/storetest"
)

func TestPeople(t *testing.T) {
	storetest.RunPeople(t, func(tb testing.TB) []storetest.PeopleStore { return []storetest.PeopleStore{newRaw(tb)} })
}

// TestErasedUsersStayErasedAfterAStart: the floors, their key and half-done work
// are in the file.
func TestErasedUsersStayErasedAfterAStart(t *testing.T) {
	r := newRaw(t)
	commit(t, r.Store, like(1, 1), like(2, 1), like(3, 1))
	require.NoError(t, r.BeginErase(t.Context(), []likes.UserID{1, 2}, 0))
	_, err := r.StepErase(t.Context(), 1, 10)
	require.NoError(t, err)
	hash := r.HashUser(1)
	require.NoError(t, r.Close())

	s := open(t, r.path)
	require.Equal(t, hash, s.HashUser(1))
	require.NotEqual(t, newRaw(t).HashUser(1), hash, "a key of its own")
	out := commit(t, s, like(1, 1), like(2, 1), like(3, 1))
	require.Equal(t, []bool{true, true, false}, []bool{out[0].Erased, out[1].Erased, out[2].Erased})
	unfinished, err := s.Unfinished(t.Context(), 10)
	require.NoError(t, err)
	require.Equal(t, []likes.UserID{2}, unfinished)
	e, err := s.StepErase(t.Context(), 2, 10)
	require.NoError(t, err)
	require.False(t, e.Finished.IsZero())
	require.EqualValues(t, 1, count(t, s))
	requireExact(t, s)
}

// TestARefusedErasureIsNoFloor: a rolled-back erasure blocks no writes.
func TestARefusedErasureIsNoFloor(t *testing.T) {
	r := newRaw(t)
	require.NoError(t, r.BeginErase(t.Context(), []likes.UserID{9}, 8))
	require.ErrorIs(t, r.BeginErase(t.Context(), []likes.UserID{1, 8}, 0), likes.ErrInvalid)
	out := commit(t, r.Store, like(1, 1), like(8, 1), like(9, 1))
	require.Equal(t, []store.Written{{Erased: true}}, out[2:])
	require.False(t, out[0].Erased || out[1].Erased)
}

// TestAnErasedUserIsGoneFromTheDisk checks secure deletion and WAL truncation. Page splits may still leave copies of a
// few rows out of hundreds.
func TestAnErasedUserIsGoneFromTheDisk(t *testing.T) {
	const gone, other = likes.UserID(0x15c2671bd3f2a2), likes.UserID(0x15c2671bd3f2a9)
	const items = 300
	path := filepath.Join(t.TempDir(), "likes.db")
	s := open(t, path)
	onDisk := func(user likes.UserID) (n int) {
		for _, suffix := range []string{"", "-wal"} {
			b, err := os.ReadFile(path + suffix)
			require.NoError(t, err)
			n += bytes.Count(b, binary.BigEndian.AppendUint64(nil, uint64(user))[1:]) // 7 bytes were its record's
		}
		return n
	}
	for item := range likes.ItemID(items) {
		commit(t, s, like(gone, item+1), like(other, item+1))
	}
	for _, u := range []likes.UserID{gone, other} {
		_, err := s.PutFollow(t.Context(), store.Follow{Follower: u, Followee: 9}, true)
		require.NoError(t, err)
		_, err = s.PutBlock(t.Context(), store.Block{Blocker: 9, Blocked: u}, true)
		require.NoError(t, err)
	}
	require.Greater(t, onDisk(gone), items)
	require.NoError(t, s.BeginErase(t.Context(), []likes.UserID{gone}, 0))
	for finished := false; !finished; {
		e, err := s.StepErase(t.Context(), gone, 100)
		require.NoError(t, err)
		finished = !e.Finished.IsZero()
	}
	require.Greater(t, onDisk(other), items)
	require.Less(t, onDisk(gone), items/20, "bytes that spell the user's id")
}

func TestLateCopiesOfErasedUsers(t *testing.T) { storetest.RunLateCopies(t, newRaw(t)) }

func TestCacheKeysOfErasedUsers(t *testing.T) {
	s := newRaw(t)
	require.NoError(t, s.SetCached(t.Context(), true))
	storetest.RunErasedKeys(t, s)
}

func TestAReaderDelaysTheEndOfAnErasureAndNoWrite(t *testing.T) {
	r, ctx := newRaw(t), t.Context()
	commit(t, r.Store, like(7, 1))
	reader, err := r.db.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
	require.NoError(t, err)
	require.NoError(t, reader.QueryRow("select count(*) from edges").Scan(new(int)))
	require.NoError(t, r.BeginErase(ctx, []likes.UserID{7}, 0))
	_, err = r.StepErase(ctx, 7, 10)
	require.NoError(t, err)
	require.ErrorIs(t, r.EraseInJournal(ctx, 7), likes.ErrNotYet)
	require.ErrorContains(t, r.EraseInJournal(ctx, 7), "Litestream")
	commit(t, r.Store, like(8, 1))

	require.NoError(t, r.Close())
	s := open(t, r.path)
	require.ErrorIs(t, s.EraseInJournal(ctx, 7), likes.ErrNotYet, "after a restart")
	require.NoError(t, reader.Rollback())
	require.Eventually(t, func() bool { return s.EraseInJournal(ctx, 7) == nil }, time.Minute, 20*time.Millisecond)
	wal, err := os.Stat(r.path + "-wal")
	require.NoError(t, err)
	require.Zero(t, wal.Size())
	require.EqualValues(t, 5000, s.BusyTimeout(ctx), "writes wait for other writers as before")
}

func TestAWriteToADeletedWALIsNotAcknowledged(t *testing.T) {
	r := newRaw(t)
	commit(t, r.Store, like(7, 1))
	require.NoError(t, os.Remove(r.path+"-wal"))
	err := r.Commit(t.Context(), store.Commit{Writes: []store.Write{like(8, 1)}}, make([]store.Written, 1))
	require.ErrorIs(t, err, likes.ErrUncertain)
	require.ErrorContains(t, err, "-wal was deleted")
}
