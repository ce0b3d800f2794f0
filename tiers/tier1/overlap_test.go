package tier1_test

import (
	"context"
	"errors"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlite"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/bubbletest"
	"likectl/tiers"
	"likectl/tiers/tier1"
)

// A batch of feeds waits at most batchWait for earlier ones, and has at most batchSize of them.
const batchWait, batchSize = 50 * time.Millisecond, 64

// slowStore delays and counts the statements of feeds. It has the spare reads of a Postgres with the default settings.
type slowStore struct {
	*sqlite.Store
	spares     coalesce.Spares
	delay      func(first *store.PageQuery) time.Duration
	statements atomic.Int64
}

func (s *slowStore) SpareReads() coalesce.Spares { return s.spares }

func (s *slowStore) ReadPages(ctx context.Context, queries []*store.PageQuery, out []store.PageResult) error {
	s.statements.Add(1)
	return errors.Join(retry.Sleep(ctx, s.delay(queries[0])), s.Store.ReadPages(ctx, queries, out))
}

// onSlowStore runs a test in virtual time. Its service runs one statement at a time, apart from the spares.
func onSlowStore(t *testing.T, delay func(*store.PageQuery) time.Duration, test func(*testing.T, *slowStore, *tier1.Service)) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	bubbletest.Run(t, func(t *testing.T) {
		file, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "likes.db"))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, file.Close()) })

		db := &slowStore{Store: file, spares: coalesce.NewSpares(2), delay: delay}
		test(t, db, start(t, db, tiers.Postgres, 1, limits))
	})
}

func readOwnLike(ctx context.Context, s *tier1.Service, user int) error {
	return s.Has(ctx, likes.Likes, likes.UserID(user), []likes.Item{{Type: 1, ID: 1}}, nil)[0].Err
}

// sendFeeds starts a feed for each of n users, with a gap between them. Its result waits for their answers.
func sendFeeds(t *testing.T, s *tier1.Service, n int, gap time.Duration) (await func()) {
	t.Helper()
	var feeds sync.WaitGroup
	errs := make([]error, n)
	for user := range n {
		feeds.Go(func() { errs[user] = readOwnLike(t.Context(), s, 1+user) })
		require.NoError(t, retry.Sleep(t.Context(), gap))
	}
	return func() {
		feeds.Wait()
		require.NoError(t, errors.Join(errs...))
	}
}

func TestAHeldFeedDoesNotDelayAnotherUser(t *testing.T) {
	holdFirstUser := func(q *store.PageQuery) time.Duration {
		if q.User == 1 {
			return time.Second
		}
		return 0
	}
	onSlowStore(t, holdFirstUser, func(t *testing.T, _ *slowStore, s *tier1.Service) {
		defer sendFeeds(t, s, 1, time.Millisecond)()
		for user := 2; user < 10; user++ {
			began := time.Now()
			require.NoError(t, readOwnLike(t.Context(), s, user))
			require.Less(t, time.Since(began), time.Millisecond)
		}
	})
}

func TestASlowDatabaseGetsFewStatements(t *testing.T) {
	const feeds, gap, atOnce = 1000, time.Millisecond, 3
	for name, c := range map[string]struct {
		delay time.Duration
		most  int64
	}{
		"saturated": {20 * time.Millisecond, atOnce * (1 + int64(feeds*gap/(20*time.Millisecond)))},
		"stalled":   {2 * time.Second, atOnce + 1 + int64(feeds*gap/batchWait)},
	} {
		onSlowStore(t, func(*store.PageQuery) time.Duration { return c.delay }, func(t *testing.T, db *slowStore, s *tier1.Service) {
			sendFeeds(t, s, feeds, gap)()
			require.LessOrEqual(t, db.statements.Load(), c.most, name)
		})
	}
}

func TestALockedTableGetsFewStatements(t *testing.T) {
	const feeds, readConnections = 500, 4
	ctx := t.Context()
	dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	pg, err := postgres.Open(ctx, postgres.Config{DSN: dsn, MaxConns: 8, Writers: 8 - readConnections, StatementTimeout: time.Minute})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, pg.Close()) })
	db := &meteredStore{Store: pg, indexed: true}
	s := start(t, db, tiers.Postgres, 1, limits)

	locker, err := pgx.Connect(ctx, dsn)
	require.NoError(t, err)
	defer func() { require.NoError(t, locker.Close(ctx)) }()
	_, err = locker.Exec(ctx, "begin; lock table edges")
	require.NoError(t, err)

	began := time.Now()
	await := sendFeeds(t, s, feeds, time.Millisecond)
	statements := db.statements.Load()
	overdue := int64(time.Since(began) / batchWait)
	_, err = locker.Exec(ctx, "rollback")
	require.NoError(t, err)
	await()

	atOnce := int64(runtime.GOMAXPROCS(0) + readConnections)
	require.LessOrEqual(t, statements, atOnce+overdue+feeds/batchSize)
}
