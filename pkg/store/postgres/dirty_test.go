package postgres_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// marked commits one like and returns the id of its dirty row.
func marked(t testing.TB, s store.Edges, w store.Write) (id int64) {
	t.Helper()
	require.NoError(t, s.Commit(t.Context(), store.Commit{Writes: []store.Write{w}, Dirty: &id}, make([]store.Written, 1)))
	require.Positive(t, id)
	return id
}

// TestCleaningWaitsForNoDisk: deleting dirty rows must not add a second flush to each commit.
func TestCleaningWaitsForNoDisk(t *testing.T) {
	server := containers.StartPostgres(t, "wal_writer_delay=10s", "autovacuum=off", "checkpoint_timeout=1h")
	r := newCached(t, server)
	ids := []int64{marked(t, r, like(1, 1)), marked(t, r, like(2, 1))}
	flushed := func() bool {
		n, err := r.Int(t.Context(), "select (pg_current_wal_flush_lsn() >= pg_current_wal_insert_lsn())::int")
		require.NoError(t, err)
		return n == 1
	}
	require.True(t, flushed(), "likes are flushed")
	require.NoError(t, r.Clean(t.Context(), ids))
	require.False(t, flushed())
	marked(t, r, like(3, 1))
	require.True(t, flushed(), "the session waits for the disk again")
}

// TestCleaningPassesByWhatIsBeingRemoved: instances that clean the same rows do not
// wait for each other.
func TestCleaningPassesByWhatIsBeingRemoved(t *testing.T) {
	r := newCached(t, containers.SharedPostgres(t))
	ids := []int64{marked(t, r, like(1, 1)), marked(t, r, like(2, 1))}
	other := connect(t, r.dsn)
	_, err := other.Exec(t.Context(), "begin; delete from cache_dirty where id = (select min(id) from cache_dirty)")
	require.NoError(t, err)
	require.NoError(t, r.Clean(t.Context(), ids))
	_, err = other.Exec(t.Context(), "rollback")
	require.NoError(t, err)
	rows, err := r.Dirty(t.Context(), 0, 10)
	require.NoError(t, err)
	require.Len(t, rows, 1)
	require.Equal(t, ids[0], rows[0].ID)
}

// TestARowBeginsToAgeAfterTheWaitForLocks: otherwise another instance would process the row while its writer is about
// to update the cache.
func TestARowBeginsToAgeAfterTheWaitForLocks(t *testing.T) {
	r := newCached(t, containers.SharedPostgres(t))
	_, release := locked(t, r, 1)
	result := make(chan error, 1)
	go func() { result <- commit(t.Context(), r, like(1, 1)) }()
	awaitLocks(t, r, 1)
	var before string
	require.NoError(t, r.conn.QueryRow(t.Context(), "select clock_timestamp()::text").Scan(&before))
	release()
	require.NoError(t, <-result)
	n, err := r.Int(t.Context(), fmt.Sprintf("select count(*) from cache_dirty where at > '%s'", before))
	require.NoError(t, err)
	require.EqualValues(t, 1, n)
}

// TestRowsFromTheFutureAreOld: they were made by a server whose clock is ahead of
// that of the replica that was promoted.
func TestRowsFromTheFutureAreOld(t *testing.T) {
	r := newCached(t, containers.SharedPostgres(t))
	marked(t, r, like(1, 1))
	require.NoError(t, r.Exec(t.Context(), "update cache_dirty set at = at + interval '1 hour'"))
	rows, err := r.Dirty(t.Context(), postgres.AuditTimeout, 10)
	require.NoError(t, err)
	require.Len(t, rows, 1)
	_, oldest, err := r.DirtyRows(t.Context(), 10)
	require.NoError(t, err)
	require.Zero(t, oldest)
}

// TestOlderHistoriesAreRefused: once a connection has found a newer history, none of
// an older one is used again, and ids of dirty rows from before name nothing.
func TestOlderHistoriesAreRefused(t *testing.T) {
	r := newCached(t, containers.SharedPostgres(t))
	id := marked(t, r, like(1, 1))
	epochOf := func() likes.Epoch {
		out := make([]store.CountRow, 1)
		require.NoError(t, r.Counts(t.Context(), likes.Likes, []likes.Item{{Type: 1, ID: 1}}, out))
		return out[0].Version.Epoch
	}
	require.EqualValues(t, 1<<32+1, epochOf(), "the epoch of the table above the timeline")
	require.NoError(t, r.Exec(t.Context(), "update likectl_meta set epoch = 2"))
	require.EqualValues(t, 1<<32+1, epochOf(), "a connection stays in the history that it began in")
	postgres.SeeEpoch(r.Store, 2<<32+1)
	for range 20 {
		require.EqualValues(t, 2<<32+1, epochOf())
	}
	require.NoError(t, r.Exec(t.Context(), "update likectl_meta set epoch = 1"))
	postgres.CloseIdle(r.Store)
	err := commit(t.Context(), r, like(2, 1))
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.ErrorContains(t, err, "older history")
	n, err := r.Int(t.Context(), "select count(*) from edges where user_id = 2")
	require.NoError(t, err)
	require.Zero(t, n)

	// The id includes the timeline, because a promoted replica reuses row numbers.
	require.EqualValues(t, 1, id>>47)
	require.NoError(t, r.Exec(t.Context(), "update likectl_meta set epoch = 2"))
	require.NoError(t, r.Clean(t.Context(), []int64{id + 1<<47}))
	n, err = r.Int(t.Context(), "select count(*) from cache_dirty")
	require.NoError(t, err)
	require.EqualValues(t, 1, n)
	require.NoError(t, r.Clean(t.Context(), []int64{id}))
	n, err = r.Int(t.Context(), "select count(*) from cache_dirty")
	require.NoError(t, err)
	require.Zero(t, n)
}
