package limits_test

import (
	"context"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/ratelimit"
	"likectl/pkg/store/redis/limits"
	containers "likectl/testcontainers"
)

// remaining reads the calls left from the header RateLimit.
func remaining(status string) (all []string) {
	for _, m := range regexp.MustCompile(`r=(\d+)`).FindAllStringSubmatch(status, -1) {
		all = append(all, m[1])
	}
	return all
}

// brisk has the times of production.
func brisk(cfg *limits.Config, shared *ratelimit.SharedConfig) {
	d := ratelimit.DefaultShared()
	cfg.Timeout, shared.Timeout, shared.OpenFor = d.Timeout, d.Timeout, d.OpenFor
}

func TestScriptsThatAreForgottenAreSentAgain(t *testing.T) {
	i := open(t, containers.SharedRedisCluster(t))
	l := i.limiter(t, ratelimit.Limit{Max: 5, Window: hour})
	require.Equal(t, 2, allowed(t, l, "k", 2))
	require.NoError(t, i.client.ForEachMaster(t.Context(), func(ctx context.Context, r *redis.Client) error { return r.ScriptFlush(ctx).Err() }))
	var wg sync.WaitGroup
	for range 20 {
		wg.Go(func() { _, _ = l.Take(t.Context(), "k") })
	}
	wg.Wait()
	require.Zero(t, allowed(t, l, "k", 1))
	require.Zero(t, i.alone.Load())
}

func TestWhileRedisGivesNoAnswerEachInstanceDecides(t *testing.T) {
	c := containers.SharedRedisCluster(t)
	a, b := open(t, c, brisk), open(t, c, brisk)
	five := ratelimit.Limit{Max: 10, Window: hour}
	la, lb := a.limiter(t, five), b.limiter(t, five)
	warm := func(l *ratelimit.Limiter, i *instance, key string) {
		require.Eventually(t, func() bool {
			before := i.byStore.Load()
			take(t, l, key)
			return i.byStore.Load() > before
		}, time.Minute, 10*time.Millisecond)
	}
	warm(la, a, "warm a")
	warm(lb, b, "warm b")
	require.Equal(t, 3, allowed(t, la, "k", 3))
	require.Equal(t, 3, allowed(t, lb, "k", 3))

	failed := a.failed.Load()
	c.Pause(t)
	slow := 0
	passed := map[*ratelimit.Limiter]int{}
	for _, l := range []*ratelimit.Limiter{la, lb} {
		for range 20 {
			begun := time.Now()
			if take(t, l, "k").Allowed {
				passed[l]++
			}
			if time.Since(begun) > 2*time.Second {
				slow++
			}
		}
	}
	require.Less(t, slow, 4, "calls wait for the driver's own timeout of 5 s")
	require.LessOrEqual(t, a.failed.Load()-failed, int64(10), "Redis is left alone after 3 failures")
	for l, n := range passed {
		require.Equal(t, 7, n, "each knows the 3 that it has let pass: %v", l.Name())
	}

	c.Unpause(t)
	var d ratelimit.Decision
	require.Eventually(t, func() bool {
		before := a.byStore.Load()
		var err error
		d, err = la.Look(t.Context(), "k")
		require.NoError(t, err)
		return a.byStore.Load() > before
	}, time.Minute, 20*time.Millisecond, "Redis decides again")
	require.Contains(t, string(d.AppendStatus(nil)), `"like-3600";r=`)
	t.Logf("after the pause: %s", d.AppendStatus(nil))
	require.NotEqual(t, []string{"0"}, remaining(string(d.AppendStatus(nil))), "what was let pass alone is not in Redis")
}

func TestAReplicaThatIsPromotedGoesOnCounting(t *testing.T) {
	c := containers.StartRedisCluster(t)
	i := open(t, c) // all calls are to be counted in Redis
	l := i.limiter(t, ratelimit.Limit{Max: 10, Window: hour})
	name := i.store.Name("like", "k")
	require.Eventually(t, func() bool { take(t, l, "warm"); return i.byStore.Load() > 0 }, time.Minute, 10*time.Millisecond)
	require.Equal(t, 10, allowed(t, l, "k", 10))
	master := c.MasterOf(t, name)
	r := redis.NewClient(&redis.Options{Addr: master})
	waited, err := r.Wait(t.Context(), 1, time.Minute).Result()
	require.NoError(t, err)
	require.EqualValues(t, 1, waited)
	require.NoError(t, r.Close())

	c.KillNode(t, master)
	require.Eventually(t, func() bool {
		before := i.byStore.Load()
		require.False(t, take(t, l, "k").Allowed, "used up, in Redis and here")
		return i.byStore.Load() > before && c.MasterOf(t, name) != master
	}, 2*time.Minute, 20*time.Millisecond, "the promoted replica decides")
}
