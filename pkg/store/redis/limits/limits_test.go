package limits_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/ratelimit"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store/redis/limits"
	containers "likectl/testcontainers"
)

func TestMain(m *testing.M) { containers.Main(m) }

// instance is one process' way to the limits.
type instance struct {
	client *redis.ClusterClient
	store  *limits.Store
	shared *ratelimit.Shared

	byStore, alone, failed atomic.Int64 // decisions, and questions without an answer
}

// open returns an instance with a client of its own. Its secret, and so its keys,
// are the test's.
func open(tb testing.TB, c *containers.RedisCluster, change ...func(*limits.Config, *ratelimit.SharedConfig)) *instance {
	tb.Helper()
	i := &instance{client: redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: c.Addrs(), ContextTimeoutEnabled: true, MaxRetries: -1, DialerRetries: 1,
		ClusterStateReloadInterval: 200 * time.Millisecond,
	})}
	tb.Cleanup(func() { _ = i.client.Close() })
	cfg, sharedCfg := limits.Default([]byte("a secret of the test "+tb.Name())), ratelimit.DefaultShared()
	// Use long timeouts for a busy machine. Timeout tests set their own.
	cfg.Timeout, sharedCfg.Timeout = 10*time.Second, 10*time.Second
	sharedCfg.Decided = func(byStore bool) {
		if byStore {
			i.byStore.Add(1)
		} else {
			i.alone.Add(1)
		}
	}
	sharedCfg.Failed = func(err error) {
		i.failed.Add(1)
		tb.Log(err)
	}
	for _, f := range change {
		f(&cfg, &sharedCfg)
	}
	var err error
	i.store, err = limits.Start(i.client, cfg)
	require.NoError(tb, err)
	tb.Cleanup(func() { require.NoError(tb, i.store.Close(context.Background())) })
	i.shared, err = ratelimit.NewShared(i.store, sharedCfg)
	require.NoError(tb, err)
	return i
}

func (i *instance) limiter(tb testing.TB, all ...ratelimit.Limit) *ratelimit.Limiter {
	tb.Helper()
	l, err := i.shared.New("like", 1000, all...)
	require.NoError(tb, err)
	return l
}

func take(tb testing.TB, l *ratelimit.Limiter, key string) ratelimit.Decision {
	tb.Helper()
	d, err := l.Take(tb.Context(), key)
	require.NoError(tb, err)
	return d
}

// allowed takes n calls and returns how many passed.
func allowed(tb testing.TB, l *ratelimit.Limiter, key string, n int) (passed int) {
	tb.Helper()
	for range n {
		if take(tb, l, key).Allowed {
			passed++
		}
	}
	return passed
}

const (
	hour = time.Hour
	day  = 24 * hour
)

func TestInstancesTogetherPassExactlyTheLimit(t *testing.T) {
	c := containers.SharedRedisCluster(t)
	const keys, most = 6, 50 // on all nodes, each with several callers at once
	var passed [keys]atomic.Int64
	var wg sync.WaitGroup
	for range 3 {
		i := open(t, c)
		l := i.limiter(t, ratelimit.Limit{Max: most, Window: day}, ratelimit.Limit{Max: most + 20, Window: 2 * day})
		for range 4 {
			wg.Go(func() {
				for n := range keys * 20 {
					d, err := l.Take(t.Context(), strconv.Itoa(n%keys))
					if err == nil && d.Allowed {
						passed[n%keys].Add(1)
					}
				}
			})
		}
		t.Cleanup(func() { require.Zero(t, i.alone.Load(), "decided without Redis") })
	}
	wg.Wait()
	for k := range passed {
		require.EqualValues(t, most, passed[k].Load(), "key %d of 240 calls", k)
	}
}

// TestTheSameAsInAProcess compares the Redis limiter with the in-process one over random calls, while limits are
// lowered and windows added. Intended differences have separate tests. Windows are long, so no allowance is restored
// during the test.
func TestTheSameAsInAProcess(t *testing.T) {
	i := open(t, containers.SharedRedisCluster(t))
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		lengths := r.Perm(90)
		var all []ratelimit.Limit
		change := func() {
			all = slices.Clone(all)
			for w := range all {
				all[w].Max -= r.IntN(min(all[w].Max, 1+r.IntN(20)))
			}
			if len(all) == 0 || len(all) < ratelimit.MaxWindows && r.IntN(2) == 0 {
				all = append(all, ratelimit.Limit{Max: 1 + r.IntN(60), Window: time.Duration(100+lengths[len(all)]) * day})
			}
			r.Shuffle(len(all), func(a, b int) { all[a], all[b] = all[b], all[a] })
		}
		change()
		ours, err := i.shared.New(fmt.Sprintf("b%d", seed), 1000, all...)
		require.NoError(t, err)
		theirs, err := ratelimit.New(fmt.Sprintf("b%d", seed), 1000, all...)
		require.NoError(t, err)
		same := func(ask func(*ratelimit.Limiter, context.Context, string) (ratelimit.Decision, error), key string) {
			got, err := ask(ours, t.Context(), key)
			require.NoError(t, err)
			want, err := ask(theirs, t.Context(), key)
			require.NoError(t, err)
			require.Equal(t, want.Allowed, got.Allowed, "seed %d, limits %v", seed, all)
			require.InDelta(t, want.RetryAfter.Seconds(), got.RetryAfter.Seconds(), 60, "seed %d, limits %v", seed, all)
			require.Equal(t, want.Policy(), got.Policy())
			require.Equal(t, remaining(string(want.AppendStatus(nil))), remaining(string(got.AppendStatus(nil))), "seed %d, limits %v", seed, all)
		}
		for range 80 {
			if r.IntN(15) == 0 {
				change()
				require.NoError(t, ours.SetLimits(all...))
				require.NoError(t, theirs.SetLimits(all...))
				for _, key := range []string{"0", "1"} { // in Redis a key has the new limits from its next call on
					same((*ratelimit.Limiter).Take, key)
				}
			}
			if r.IntN(4) == 0 {
				same((*ratelimit.Limiter).Look, strconv.Itoa(r.IntN(2)))
			} else {
				same((*ratelimit.Limiter).Take, strconv.Itoa(r.IntN(2)))
			}
		}
	}
	require.Zero(t, i.alone.Load())
}

func TestTheWaitIsTrueOnEveryInstance(t *testing.T) {
	c := containers.SharedRedisCluster(t)
	two := ratelimit.Limit{Max: 2, Window: 6 * time.Second}
	a, b := open(t, c).limiter(t, two), open(t, c).limiter(t, two)
	require.Equal(t, 1, allowed(t, a, "k", 1))
	require.Equal(t, 1, allowed(t, b, "k", 1))
	begun := time.Now()
	told := take(t, a, "k").RetryAfter
	answered := time.Now()
	require.LessOrEqual(t, told, 3*time.Second+time.Second/2)
	for {
		asked := time.Now()
		d, err := b.Look(t.Context(), "k")
		require.NoError(t, err)
		if d.Allowed {
			break
		}
		require.Less(t, asked.Sub(answered), told+time.Second, "not allowed after the time that was told")
		require.NoError(t, retry.Sleep(t.Context(), 10*time.Millisecond))
	}
	require.GreaterOrEqual(t, time.Since(begun), told-50*time.Millisecond, "allowed before the time that was told")
	require.Equal(t, 1, allowed(t, b, "k", 2))
}

func TestOneRedisWithoutACluster(t *testing.T) {
	client := redis.NewClient(&redis.Options{Addr: containers.SharedRedis(t).Addr()})
	t.Cleanup(func() { _ = client.Close() })
	cfg := limits.Default([]byte("a secret of 16 bytes"))
	cfg.Timeout = 10 * time.Second // the machine may be busy
	store, err := limits.Start(client, cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, store.Close(context.Background())) })
	r := ratelimit.Request{Bucket: "like", Key: "k", Limits: []ratelimit.Limit{{Max: 2, Window: hour}}}
	for _, want := range []bool{true, true, false} {
		u, err := store.Take(t.Context(), r)
		require.NoError(t, err)
		require.Equal(t, want, u.Allowed)
	}
}

func TestKeysEnd(t *testing.T) {
	c := containers.SharedRedisCluster(t)
	i := open(t, c)
	l := i.limiter(t, ratelimit.Limit{Max: 1, Window: 3 * time.Second}, ratelimit.Limit{Max: 10, Window: 30 * time.Second})
	name := i.store.Name("like", "k")
	allowed(t, l, "k", 1)
	ttl := i.client.PTTL(t.Context(), name).Val()
	require.Positive(t, ttl, "a limit without an end")
	require.LessOrEqual(t, ttl, 3*time.Second+2*time.Millisecond)
	t.Logf("%s = %q: %d bytes", name, i.client.Get(t.Context(), name).Val(), i.client.MemoryUsage(t.Context(), name).Val())
	require.Eventually(t, func() bool { return i.client.Exists(t.Context(), name).Val() == 0 }, time.Minute, 10*time.Millisecond)
	d, err := l.Look(t.Context(), "k")
	require.NoError(t, err)
	require.True(t, d.Allowed)
	require.Zero(t, i.client.Exists(t.Context(), name).Val(), "a look leaves nothing")
}

func TestALoweredLimitHoldsAtOnceAndGivesNothingBack(t *testing.T) {
	c := containers.SharedRedisCluster(t)
	old, lower := ratelimit.Limit{Max: 100, Window: hour}, ratelimit.Limit{Max: 10, Window: hour}
	a, b := open(t, c), open(t, c)
	before, rolling := a.limiter(t, old), b.limiter(t, old)
	require.Equal(t, 50, allowed(t, before, "fifty", 50))
	require.Equal(t, 4, allowed(t, before, "four", 4))
	require.NoError(t, rolling.SetLimits(lower))
	require.Zero(t, allowed(t, rolling, "fifty", 3))
	require.Equal(t, 6, allowed(t, rolling, "four", 10))
	require.Equal(t, 10, allowed(t, rolling, "none", 20))
	for _, key := range []string{"fifty", "four", "none"} {
		require.Zero(t, allowed(t, before, key, 5), "%s: the instance with the old limit gave calls back", key)
		require.Zero(t, allowed(t, rolling, key, 5), key)
	}
	d := take(t, rolling, "fifty")
	require.InDelta(t, (6 * time.Minute).Seconds(), d.RetryAfter.Seconds(), 30, "one is back after a tenth of the hour")

	require.Equal(t, 5, allowed(t, rolling, "raised", 5))
	require.NoError(t, rolling.SetLimits(old))
	require.Equal(t, 50, allowed(t, rolling, "raised", 100), "a half used stays a half used")
}

func TestAClockThatWasSetBackLocksNobodyOut(t *testing.T) {
	i := open(t, containers.SharedRedisCluster(t))
	l := i.limiter(t, ratelimit.Limit{Max: 2, Window: 2 * time.Second})
	ahead := time.Now().Add(hour).UnixMicro()
	require.NoError(t, i.client.Set(t.Context(), i.store.Name("like", "k"), fmt.Sprintf("%d 2:2:4000000", ahead), hour).Err())
	d := take(t, l, "k")
	require.False(t, d.Allowed)
	require.Equal(t, time.Second, d.RetryAfter)
	require.Eventually(t, func() bool { return take(t, l, "k").Allowed }, time.Minute, 10*time.Millisecond)
}

func TestNamesTellNobody(t *testing.T) {
	c := containers.SharedRedisCluster(t)
	a := open(t, c)
	other := open(t, c, func(cfg *limits.Config, _ *ratelimit.SharedConfig) { cfg.Secret = []byte("another secret of 16 bytes") })
	name := a.store.Name("like", "user 42")
	require.Regexp(t, `^l:\{[A-Za-z0-9_-]{22}\}:like$`, name)
	require.NotContains(t, name, "42")
	require.NotEqual(t, name, other.store.Name("like", "user 42"))
	_, err := limits.Start(a.client, limits.Default([]byte("short")))
	require.ErrorIs(t, err, likes.ErrInvalid)
	bad := limits.Default([]byte("a secret of 16 bytes"))
	bad.Lanes = 0
	_, err = limits.Start(a.client, bad)
	require.ErrorIs(t, err, likes.ErrInvalid)
}
