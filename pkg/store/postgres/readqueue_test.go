package postgres_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestASlowServerGetsFewReadsAtATime(t *testing.T) {
	t.Parallel()
	r, ctx := newRaw(t, containers.SharedPostgres(t)), t.Context()
	s, err := postgres.Open(ctx, postgres.Config{DSN: r.dsn, MaxConns: 8, Writers: 1, StatementTimeout: time.Minute})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	locker := connect(t, r.dsn)

	// The first round has all read connections, and is slow.
	for _, want := range []int{7, 4} {
		_, err := locker.Exec(ctx, "begin; lock table counters")
		require.NoError(t, err)
		var reads errgroup.Group
		for range 12 {
			reads.Go(func() error {
				return s.Counts(ctx, likes.Likes, []likes.Item{{Type: 1, ID: 1}}, make([]store.CountRow, 1))
			})
		}
		awaitLocks(t, r, want)
		_, err = locker.Exec(ctx, "select pg_sleep(1.6)")
		require.NoError(t, err)
		awaitLocks(t, r, want) // no reader can leave, so one too many would still be there

		_, err = locker.Exec(ctx, "commit")
		require.NoError(t, err)
		require.NoError(t, reads.Wait())
	}
}
