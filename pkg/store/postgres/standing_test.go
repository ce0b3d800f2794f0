package postgres_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestStanding_NamesTheDatabaseAndItsLastErasure(t *testing.T) {
	r, ctx := newRaw(t, containers.SharedPostgres(t)), t.Context()
	last, err := r.Standing(ctx)
	require.NoError(t, err)
	for _, user := range []likes.UserID{1, 2} {
		require.NoError(t, r.BeginErase(ctx, []likes.UserID{user}, 0))
		for e := (store.Erasure{}); e.Finished.IsZero(); {
			e, err = r.StepErase(ctx, user, 100)
			require.NoError(t, err)
		}
		now, err := r.Standing(ctx)
		require.NoError(t, err)
		require.Greater(t, now.Erased, last.Erased)
		require.Equal(t, last.Database, now.Database)
		last = now
	}
	other, err := newRaw(t, containers.SharedPostgres(t)).Standing(ctx)
	require.NoError(t, err)
	require.NotEqual(t, last.Database, other.Database)
}

func TestStanding_AReplicaFollowsTheEpochOnItsConnections(t *testing.T) {
	r, ctx := newRaw(t, containers.SharedPostgres(t)), t.Context()
	require.NoError(t, commit(ctx, r, like(1, 1)))
	c := config(r.dsn + "&application_name=follower")
	c.MaxConns, c.Writers = 1, 0
	replica, err := postgres.OpenReplica(ctx, c)
	require.NoError(t, err)
	defer func() { require.NoError(t, replica.Close()) }()
	read := func() (epoch likes.Epoch, session int64) {
		_, err := replica.Standing(ctx)
		require.NoError(t, err)
		rows := make([]store.CountRow, 1)
		require.NoError(t, replica.Counts(ctx, likes.Likes, []likes.Item{{Type: 1, ID: 1}}, rows))
		session, err = r.Int(ctx, "select pid::bigint from pg_stat_activity where application_name = 'follower' order by backend_start desc limit 1")
		require.NoError(t, err)
		return rows[0].Version.Epoch, session
	}
	before, first := read()
	require.NoError(t, r.Exec(ctx, "update likectl_meta set epoch = epoch + 1"))
	after, second := read()
	require.Greater(t, after, before)
	require.Equal(t, first, second)
}
