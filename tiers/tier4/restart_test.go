package tier4_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/redis"
	containers "likectl/testcontainers"
	"likectl/tiers"
	"likectl/tiers/tier4"
)

// scannedRegisters counts the rows that scans return.
type scannedRegisters struct {
	store.Registers
	rows *atomic.Int64
}

func (r scannedRegisters) Scan(ctx context.Context, cursor []byte, limit int) ([]store.SlotEdge, []byte, error) {
	rows, next, err := r.Registers.Scan(ctx, cursor, limit)
	r.rows.Add(int64(len(rows)))
	return rows, next, err
}

// awaitFilters waits until the filters rule out new edges in all partitions, and checks that they hide none of the likes.
func awaitFilters(t *testing.T, p *process, liked []likes.Mutation) {
	t.Helper()
	ledger := p.Store.(*tier4.Store).Of(post(1)) //nolint:forcetypeassert // as at tier 4
	var stored, unknown []likes.Edge
	for _, m := range liked {
		stored = append(stored, m.Edge)
	}
	for n := range 200 {
		unknown = append(unknown, op(likes.Set, 1_000_000+n, 1+n).Edge)
	}
	ready := func() bool { return !slices.Contains(ledger.Absent(t.Context(), unknown), false) }
	require.Eventually(t, ready, 2*patience, 100*time.Millisecond)
	require.NotContains(t, ledger.Absent(t.Context(), stored), true)
}

func TestARestartOfPostgresScansNoEdges(t *testing.T) {
	t.Parallel()
	const stored = 1000
	server := containers.StartPostgres(t)
	dsn := server.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	cfg := configWith(t, 0)
	cfg.Postgres.Clusters = []config.Database{{DSN: config.Secret(dsn)}}
	cfg.Filter.MinKeys = 100_000
	fillByUser(t, cfg, stored)
	var scanned atomic.Int64
	p := start(t, cfg, tiers.Options{Serve: true}, func(s *tiers.Stores) { s.Registers = scannedRegisters{s.Registers, &scanned} })
	var liked []likes.Mutation
	for n := range stored {
		liked = append(liked, storedLike(n))
	}
	likeUpTo := func(users int) {
		var ms []likes.Mutation
		for n := range users {
			ms = append(ms, op(likes.Set, 1+n, 7))
		}
		require.NoError(t, p.apply(t.Context(), ms...))
		require.Equal(t, []int64{int64(users)}, p.counts(t, 7))
		liked = append(liked, ms...)
		awaitFilters(t, p, liked)
	}
	likeUpTo(20)
	require.GreaterOrEqual(t, scanned.Swap(0), int64(stored))

	server.Kill(t)
	server.Start(t)
	likeUpTo(40)
	likeUpTo(60)
	require.Zero(t, scanned.Load())
}

func TestALongOutageOfTheCacheScansNoEdges(t *testing.T) {
	t.Parallel()
	const stored, beyondThePendingLimit, beyondTheKeptNotes = 1000, 1100, 40
	cfg := configWith(t, 1)
	cfg.Filter.MinKeys = 100_000
	filters, err := redis.Open(t.Context(), cfg.Redis.Store())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, filters.Close()) })
	cache := containers.StartRedis(t)
	cfg.Redis.Addrs = []string{cache.Addr()}
	fillByUser(t, cfg, stored)
	var scanned atomic.Int64
	p := start(t, cfg, tiers.Options{Serve: true}, func(s *tiers.Stores) {
		s.Registers = scannedRegisters{s.Registers, &scanned}
		s.Filters = filters
	})
	awaitFilters(t, p, nil)
	require.GreaterOrEqual(t, scanned.Swap(0), int64(stored))
	db := p.stores.Databases[0].(*postgres.Store) //nolint:forcetypeassert // as opened
	epoch := func() likes.Epoch {
		snapshot, _ := db.ReadCounts(t.Context(), store.CountQuery{Topic: cfg.Kafka.Topic})
		return snapshot.Epoch
	}
	before := epoch()

	cache.Kill(t)
	var liked []likes.Mutation
	for item := 1; len(liked) < beyondThePendingLimit; item++ {
		if m := op(likes.Set, 2_000_000+item, item); cfg.Layout().Partition(m.Edge) == 0 {
			liked = append(liked, m)
		}
	}
	for some := range slices.Chunk(liked, 100) {
		require.NoError(t, p.apply(t.Context(), some...))
	}
	require.Eventually(t, func() bool { return epoch() > before }, patience, 100*time.Millisecond)
	for range beyondTheKeptNotes {
		require.NoError(t, db.OutdateCache(t.Context()))
	}
	cache.Start(t)
	require.NoError(t, settled(t.Context(), p))
	awaitFilters(t, p, liked)
	require.Zero(t, scanned.Load())
}
