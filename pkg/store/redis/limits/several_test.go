package limits_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/ratelimit"
	containers "likectl/testcontainers"
)

func TestSeveralCallsAtOnceGetExactlyWhatFits(t *testing.T) {
	cluster := containers.SharedRedisCluster(t)
	for name, limits := range map[string][]ratelimit.Limit{
		"one window":  {{Max: 100, Window: day}},
		"two windows": {{Max: 100, Window: day}, {Max: 500, Window: 7 * day}},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := open(t, cluster), open(t, cluster)
			limiters := []*ratelimit.Limiter{a.limiter(t, limits...), b.limiter(t, limits...)}
			require.True(t, take(t, limiters[0], "another key").Allowed) // an idle key may now be claimed without the script
			var granted, whole atomic.Int64
			var all sync.WaitGroup
			for i := range 20 {
				all.Go(func() {
					n, d, _ := limiters[i%2].TakeUpTo(t.Context(), "ann", 7) // the sum shows a failure
					granted.Add(int64(n))
					if d.Allowed {
						whole.Add(1)
					}
				})
			}
			all.Wait()
			require.EqualValues(t, 100, granted.Load())
			require.EqualValues(t, 100/7, whole.Load())
			require.EqualValues(t, 1+20, a.byStore.Load()+b.byStore.Load())
		})
	}
}
