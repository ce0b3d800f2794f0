package postgres_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func readOneCount(ctx context.Context, s *postgres.Store) (int64, error) {
	rows := make([]store.CountRow, 1)
	err := s.Counts(ctx, likes.Likes, []likes.Item{{Type: 1, ID: 1}}, rows)
	return rows[0].N, err
}

func TestImpatientReadersCostNoConnection(t *testing.T) {
	r := newRaw(t, containers.SharedPostgres(t))
	c := config(r.dsn)
	c.MaxConns, c.Writers, c.StatementTimeout = 1, 0, time.Minute
	s := openBy(t, c)
	require.NoError(t, commit(t.Context(), s, like(1, 1)))
	holder := connect(t, r.dsn)
	for _, read := range []func(context.Context) error{
		func(ctx context.Context) error {
			_, err := readOneCount(ctx, s)
			return err
		},
		func(ctx context.Context) error {
			_, _, err := s.SlotMap(ctx)
			return err
		},
	} {
		_, err := holder.Exec(t.Context(), "begin; lock table counters, likectl_meta")
		require.NoError(t, err)
		ctx, giveUp := context.WithCancel(t.Context())
		var reader sync.WaitGroup
		reader.Go(func() { err = read(ctx) })
		awaitLocks(t, r, 1)
		giveUp()
		reader.Wait()
		require.ErrorIs(t, err, context.Canceled)

		_, err = holder.Exec(t.Context(), "commit")
		require.NoError(t, err)
		n, err := readOneCount(t.Context(), s)
		require.NoError(t, err)
		require.EqualValues(t, 1, n)
	}
	require.EqualValues(t, 1, s.Opened())
}

func TestAnIdleConnectionSurvivesAStall(t *testing.T) {
	t.Parallel()
	const pingedAfter, stall = 1100 * time.Millisecond, 2500 * time.Millisecond
	server := containers.SharedPostgres(t)
	proxy := containers.NewProxy(t, server.Addr())
	c := config(strings.Replace(newRaw(t, server).dsn, server.Addr(), proxy.Addr(), 1))
	c.MaxConns, c.Writers, c.StatementTimeout = 1, 0, time.Minute
	s := openBy(t, c)
	proxy.Latency(t, stall)
	require.NoError(t, retry.Sleep(t.Context(), pingedAfter))

	brief, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err := s.Now(brief)
	require.ErrorIs(t, err, likes.ErrUnavailable)

	_, err = s.Now(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 1, s.Opened())
}

func TestLikesCommitBesideAbandonedReads(t *testing.T) {
	const readSlots = 2
	reads := map[string]func(context.Context, *postgres.Store) error{
		"plain": func(ctx context.Context, s *postgres.Store) error {
			_, _, err := s.CatalogRows(ctx, visibility.RowQuery{BlocksOf: []likes.UserID{1}, Limit: 1})
			return err
		},
		"with a log position": func(ctx context.Context, s *postgres.Store) error {
			return s.CountsAt(ctx, "likes", []store.Key{{Counter: likes.Likes}}, []int{0}, make([]store.CountRow, 1))
		},
	}
	for name, read := range reads {
		t.Run(name, func(t *testing.T) {
			r := newRaw(t, containers.SharedPostgres(t))
			c := config(r.dsn)
			c.MaxConns, c.Writers, c.StatementTimeout = readSlots+1, 1, 5*time.Minute
			s := openBy(t, c)
			holder := connect(t, r.dsn)
			_, err := holder.Exec(t.Context(), "begin; lock table blocks, likectl_log")
			require.NoError(t, err)
			for n := range readSlots {
				ctx, giveUp := context.WithCancel(t.Context())
				var reader sync.WaitGroup
				reader.Go(func() { err = read(ctx, s) })
				awaitLocks(t, r, n+1)
				giveUp()
				reader.Wait()
				require.ErrorIs(t, err, context.Canceled)
			}
			brief, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			defer cancel()
			require.ErrorIs(t, read(brief, s), likes.ErrUnavailable)

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			require.NoError(t, commit(ctx, s, like(1, 1)))
			_, err = s.Now(ctx)
			require.NoError(t, err)

			_, err = holder.Exec(ctx, "commit")
			require.NoError(t, err)
			require.NoError(t, read(ctx, s), "the slots are free again")
		})
	}
}

func TestASlowServerGetsFewConnectionsAtATime(t *testing.T) {
	t.Parallel()
	server := containers.SharedPostgres(t)
	proxy := containers.NewProxy(t, server.Addr())
	s := openBy(t, config(strings.Replace(newRaw(t, server).dsn, server.Addr(), proxy.Addr(), 1)))
	proxy.BlackHole(t)
	postgres.CloseIdle(s)
	for range 4 {
		ctx, cancel := context.WithTimeout(t.Context(), 400*time.Millisecond)
		_, err := readOneCount(ctx, s)
		cancel()
		require.ErrorIs(t, err, likes.ErrUnavailable)
		require.LessOrEqual(t, s.Constructing(), int32(2))
	}
	proxy.Clear(t)
	awaitCommit(t, s, like(1, 1))
}

func TestWaitingCallersShareARefusal(t *testing.T) {
	t.Parallel()
	server := containers.SharedPostgres(t)
	r := newRaw(t, server)
	proxy := containers.NewProxy(t, server.Addr())
	c := config(strings.Replace(r.dsn, server.Addr(), proxy.Addr(), 1))
	c.MaxConns, c.Writers, c.StatementTimeout = 2, 0, time.Minute
	s := openBy(t, c)
	require.NoError(t, r.Exec(t.Context(), "alter table likectl_meta rename to unusable"))
	proxy.Latency(t, 50*time.Millisecond)
	postgres.CloseIdle(s)
	before := s.Opened()
	errs := make([]error, 100)
	var callers sync.WaitGroup
	for i := range errs {
		callers.Go(func() { _, errs[i] = s.Now(t.Context()) })
	}
	callers.Wait()
	for _, err := range errs {
		require.ErrorIs(t, err, likes.ErrUnavailable)
	}
	require.Less(t, s.Opened()-before, int64(len(errs)))
}
