package postgres_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/logtest"
)

// TestADatabaseThatIsAwayIsOpenedLate: the startup checks run once the database is back. Nothing is read or written
// until they pass.
func TestADatabaseThatIsAwayIsOpenedLate(t *testing.T) {
	t.Parallel()
	server := containers.StartPostgres(t)
	good, bare := server.Database(t), server.Database(t)
	_, err := postgres.SchemaUp(t.Context(), good)
	require.NoError(t, err)
	before := open(t, good)
	require.NoError(t, before.BeginErase(t.Context(), []likes.UserID{7}, 0))
	hash := before.HashUser(1)
	server.Kill(t)

	config := postgres.Config{DSN: good, MaxConns: 4, Writers: 1, StatementTimeout: 10 * time.Second, Cached: true}
	_, err = postgres.Open(t.Context(), config)
	require.ErrorIs(t, err, likes.ErrUnavailable, "unless it was said that it may be away")
	late := func(c postgres.Config) (*postgres.Store, *logtest.Buffer) {
		log := &logtest.Buffer{}
		c.Late, c.Logger = true, slog.New(slog.NewTextHandler(log, nil))
		s, err := postgres.Open(t.Context(), c)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, s.Close()) })
		require.Contains(t, log.String(), "the database is down")
		require.Contains(t, log.String(), "connection refused")
		require.Zero(t, s.HashUser(1), "its key is not known")
		return s, log
	}
	s, _ := late(config)
	config.DSN = bare
	empty, said := late(config)
	config.DSN, config.Accept = good, func(h store.UserHash) error {
		require.Equal(t, hash, h)
		return likes.Errorf(likes.ErrInvalid, "another key")
	}
	refused, _ := late(config)
	var rows [1]store.CountRow
	count := func(s *postgres.Store) error {
		return s.Counts(t.Context(), likes.Likes, []likes.Item{{Type: 1, ID: 1}}, rows[:])
	}
	require.ErrorIs(t, count(s), likes.ErrUnavailable)
	require.ErrorIs(t, commit(t.Context(), s, like(1, 1)), likes.ErrUnavailable, "surely nothing was written")
	_, err = s.LeaseInstance(t.Context(), store.InstanceAsk{Holder: "a", TTL: time.Minute})
	require.ErrorIs(t, err, likes.ErrUnavailable)

	server.Start(t)
	// The first call to it is one that an erased user is named in.
	written := make([]store.Written, 1)
	require.NoError(t, s.Commit(t.Context(), store.Commit{Writes: []store.Write{like(7, 1)}}, written))
	require.True(t, written[0].Erased, "hashed under the database's own key")
	require.Equal(t, hash, s.HashUser(1))
	require.NoError(t, commit(t.Context(), s, like(1, 1)))
	require.NoError(t, count(s))
	require.EqualValues(t, 1, rows[0].N)
	require.NoError(t, s.ProbeWrite(t.Context()))

	for range 3 {
		err := count(empty)
		require.ErrorIs(t, err, likes.ErrUnavailable)
		require.ErrorContains(t, err, "likectl schema up")
		require.ErrorIs(t, empty.ProbeWrite(t.Context()), likes.ErrUnavailable)
		_, err = empty.Now(t.Context())
		require.ErrorIs(t, err, likes.ErrUnavailable)
	}
	require.Equal(t, 1, strings.Count(said.String(), "cannot be used"), "said once: %s", said)
	_, err = postgres.SchemaUp(t.Context(), bare)
	require.NoError(t, err)
	require.NoError(t, count(empty))

	require.ErrorContains(t, count(refused), "another key")
	require.ErrorIs(t, commit(t.Context(), refused, like(2, 1)), likes.ErrUnavailable)

	config.Late, config.FollowCached = true, true
	_, err = postgres.Open(t.Context(), config)
	require.ErrorContains(t, err, "exclude each other")
}
