package tier2_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
)

// applier is a service, or the write path of tier 1.
type applier interface {
	Apply(ctx context.Context, ms []likes.Mutation) []likes.Result
}

// BenchmarkApply measures single likes by concurrent callers, beside the same path
// without a cache. The processor time is this process' alone.
func BenchmarkApply(b *testing.B) {
	server, cache := containers.SharedPostgres(b), containers.SharedRedisCluster(b)
	b.Run("tier 1", func(b *testing.B) {
		db, err := postgres.Open(b.Context(), postgres.Config{
			DSN: server.MigratedDatabase(b, "likectl_schema", postgres.SchemaUp), MaxConns: 8, Writers: 5, StatementTimeout: 10 * time.Second,
		})
		require.NoError(b, err)
		defer func() { require.NoError(b, db.Close()) }()
		p, err := writepath.Start(db, clock.New(1), limits.Writes, writepath.Hooks{})
		require.NoError(b, err)
		defer func() { require.NoError(b, p.Close(b.Context())) }()
		benchApply(b, p)
	})
	b.Run("tier 2", func(b *testing.B) {
		f := fleet{dsn: server.MigratedDatabase(b, "likectl_schema", postgres.SchemaUp), addrs: cache.Addrs(), prefix: tiertest.NameOf(b) + ":"}
		p := f.start(b, 1)
		defer func() { require.NoError(b, p.close(b.Context())) }()
		benchApply(b, p)
	})
}

func benchApply(b *testing.B, s applier) {
	var base atomic.Int64 // so that no run likes what another has liked
	for _, items := range []uint64{1, 1_000_000} {
		for _, callers := range []int{1, 128} {
			b.Run(fmt.Sprintf("items=%d/callers=%d", items, callers), func(b *testing.B) {
				user := base.Add(1) << 40
				before := cpu(b)
				b.SetParallelism(max(callers/2, 1)) // times GOMAXPROCS, 2 where results are kept
				b.RunParallel(func(pb *testing.PB) {
					for pb.Next() {
						m := likes.Mutation{Op: likes.Set, Edge: likes.Edge{
							Counter: likes.Likes, User: likes.UserID(atomic.AddInt64(&user, 1)),
							Item: likes.Item{Type: 1, ID: likes.ItemID(1 + rand.Uint64N(items))},
						}}
						if r := s.Apply(b.Context(), []likes.Mutation{m}); r[0].Err != nil {
							b.Error(r[0].Err)
							return
						}
					}
				})
				b.ReportMetric(float64((cpu(b)-before).Microseconds())/float64(b.N), "cpu-us/like")
			})
		}
	}
}

func cpu(b *testing.B) time.Duration {
	b.Helper()
	var u syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkCounts measures a read of 50 counts from the in-process cache, and of 50 from Redis.
func BenchmarkCounts(b *testing.B) {
	server, cache := containers.SharedPostgres(b), containers.SharedRedisCluster(b)
	f := fleet{dsn: server.MigratedDatabase(b, "likectl_schema", postgres.SchemaUp), addrs: cache.Addrs(), prefix: tiertest.NameOf(b) + ":"}
	p := f.start(b, 1)
	defer func() { require.NoError(b, p.close(b.Context())) }()
	items := make([]likes.Item, 50)
	for i := range items {
		items[i] = likes.Item{Type: 1, ID: likes.ItemID(i + 1)}
	}
	for _, wait := range []time.Duration{0, nearFresh} {
		b.Run(map[time.Duration]string{0: "near", nearFresh: "cached"}[wait], func(b *testing.B) {
			b.ReportAllocs()
			var spent time.Duration
			for b.Loop() {
				if wait > 0 {
					b.StopTimer()
					<-time.After(wait)
					b.StartTimer()
				}
				before := cpu(b)
				for _, c := range p.Counts(b.Context(), likes.Likes, items, nil) {
					require.NoError(b, c.Err)
				}
				spent += cpu(b) - before
			}
			b.ReportMetric(float64(spent.Microseconds())/float64(b.N), "cpu-us/read")
		})
	}
}
