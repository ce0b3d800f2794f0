package limits_test

import (
	"context"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/ratelimit"
	containers "likectl/testcontainers"
)

// BenchmarkTake is one decision over two windows: one at a time, many at once of
// different keys, and many at once of the same one, such as an address that
// everybody has.
func BenchmarkTake(b *testing.B) {
	i := open(b, containers.SharedRedisCluster(b))
	l := i.limiter(b,
		ratelimit.Limit{Max: ratelimit.MaxCalls, Window: time.Minute}, ratelimit.Limit{Max: ratelimit.MaxCalls, Window: day})
	var key atomic.Int64
	for _, c := range []struct {
		name    string
		callers int
		keys    int64
	}{{"alone", 0, 1000}, {"many", 64, 1000}, {"same", 64, 1}} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			one := func() {
				if _, err := l.Take(b.Context(), strconv.FormatInt(key.Add(1)%c.keys, 10)); err != nil {
					b.Error(err)
				}
			}
			if c.callers == 0 {
				for b.Loop() {
					one()
				}
				return
			}
			b.SetParallelism(c.callers)
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					one()
				}
			})
		})
	}
	require.False(b, b.Failed())
	require.NoError(b, i.client.ForEachMaster(b.Context(), func(ctx context.Context, r *redis.Client) error {
		stats, err := r.Info(ctx, "commandstats").Result()
		b.Log(regexp.MustCompile(`cmdstat_eval\S*`).FindAllString(stats, -1)) // the node's own time
		return err
	}))
}
