package postgres_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// TestJoin: a joining database gets the first one's erasures and hash key, and continues its unfinished merges.
func TestJoin(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	server := containers.SharedPostgres(t)
	first := newRaw(t, server)
	fresh := func() raw { // with a key of its own: databases that were cloned share one
		dsn := server.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
		r := raw{conn: connect(t, dsn), dsn: dsn}
		require.NoError(t, r.Exec(ctx, "update likectl_meta set user_hash_key = gen_random_uuid()"))
		return r
	}
	second := fresh()
	require.NoError(t, first.BeginErase(ctx, []likes.UserID{1, 2}, 0))
	require.NoError(t, first.BeginErase(ctx, []likes.UserID{3}, 4))
	require.NoError(t, first.AnnounceMerge(ctx, 5, 6))
	_, err := first.StepErase(ctx, 1, 10)
	require.NoError(t, err)
	// More than are copied at once.
	require.NoError(t, first.Exec(ctx, `insert into erasures (user_hash, begun_at, finished_at, merged, edges)
		select md5(i::text)::uuid, now(), now(), false, 7 from generate_series(1, 12000) i`))

	copied, err := postgres.Join(ctx, first.dsn, second.dsn)
	require.NoError(t, err)
	require.EqualValues(t, 12004, copied)
	copied, err = postgres.Join(ctx, first.dsn, second.dsn)
	require.NoError(t, err)
	require.Zero(t, copied, "repeating it copies what is missing")
	for query, want := range map[string]int64{
		"select count(*) from erasures":                                   12004,
		"select count(*) from erasures where finished_at is null":         3,
		"select coalesce(sum(edges), -1)::bigint from erasures":           0, // what the first has erased is not counted twice
		"select count(*) from erasures where user_id = 3 and into_id = 4": 1,
	} {
		n, err := second.Int(ctx, query)
		require.NoError(t, err)
		require.Equal(t, want, n, query)
	}
	joined := open(t, second.dsn)
	require.Equal(t, first.HashUser(1), joined.HashUser(1))
	for user, finished := range map[likes.UserID]bool{1: true, 2: false, 3: false} {
		e, there, err := joined.Erasure(ctx, user)
		require.NoError(t, err)
		require.True(t, there)
		require.Equal(t, finished, !e.Finished.IsZero())
		require.Equal(t, user == 3, e.Merged)
	}
	out := make([]store.Written, 1)
	w := store.Write{Edge: likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: 1}, Liked: true, Clock: 1}
	require.NoError(t, joined.Commit(ctx, store.Commit{Writes: []store.Write{w}}, out))
	require.True(t, out[0].Erased)
	require.ErrorIs(t, joined.BeginErase(ctx, []likes.UserID{3}, 5), likes.ErrInvalid, "it is into 4")
	e, err := joined.StepErase(ctx, 3, 10)
	require.NoError(t, err)
	require.False(t, e.Finished.IsZero())

	// One that has erased users under its own key keeps it.
	third := fresh()
	own := open(t, third.dsn)
	require.NoError(t, own.BeginErase(ctx, []likes.UserID{9}, 0))
	_, err = postgres.Join(ctx, first.dsn, third.dsn)
	require.ErrorContains(t, err, "has erased users under a key of its own")
	n, err := third.Int(ctx, "select count(*) from erasures")
	require.NoError(t, err)
	require.EqualValues(t, 1, n, "nothing was changed")
	require.NotEqual(t, first.HashUser(9), open(t, third.dsn).HashUser(9))

	_, err = postgres.Join(ctx, first.dsn, "postgres://u:hush@127.0.0.1:1/x?connect_timeout=2")
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.NotContains(t, err.Error(), "hush")
}

// TestJoinErasesWhatABackupBroughtBack: erased users whose rows reappear in a restored database are erased again.
func TestJoinErasesWhatABackupBroughtBack(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	server := containers.SharedPostgres(t)
	first, restored := newRaw(t, server), newRaw(t, server)
	require.Equal(t, first.HashUser(1), restored.HashUser(1))
	for user := likes.UserID(1); user <= 4; user++ {
		require.NoError(t, commit(ctx, restored.Store, like(int64(user), 1)))
	}
	require.NoError(t, first.BeginErase(ctx, []likes.UserID{2, 3}, 0))
	for _, user := range []likes.UserID{2, 3} {
		e, err := first.StepErase(ctx, user, 10)
		require.NoError(t, err)
		require.False(t, e.Finished.IsZero())
	}
	copied, err := postgres.Join(ctx, first.dsn, restored.dsn)
	require.NoError(t, err)
	require.EqualValues(t, 2, copied)
	left, err := restored.Unfinished(ctx, 10)
	require.NoError(t, err)
	require.ElementsMatch(t, []likes.UserID{2, 3}, left)
	for _, user := range left {
		e, err := restored.StepErase(ctx, user, 10)
		require.NoError(t, err)
		require.EqualValues(t, 1, e.Edges)
		require.False(t, e.Finished.IsZero())
	}
	n, err := restored.Int(ctx, "select count from counters where item_id = 1")
	require.NoError(t, err)
	require.EqualValues(t, 2, n)
	copied, err = postgres.Join(ctx, first.dsn, restored.dsn)
	require.NoError(t, err)
	require.Zero(t, copied)
}
