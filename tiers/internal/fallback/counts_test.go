package fallback_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
	"likectl/tiers/internal/fallback"
)

// outage says what each source has of one count. A value is also its version, and 0 stands for none.
type outage struct {
	memory, cache, replica int64
	age                    time.Duration // of the value in memory
	oldEpoch               bool
	trusted, down, busy    bool
}

const stored = 9

var post = store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}

func value(n int64) localcache.Count {
	return localcache.Count{CacheValue: store.CacheValue{Epoch: 1, Version: n, N: n}}
}

func holding(n int64) map[store.Key]localcache.Count {
	if n == 0 {
		return nil
	}
	return map[store.Key]localcache.Count{post: value(n)}
}

func (o outage) fetch(t *testing.T) (_ fallback.Answer, degraded int) {
	t.Helper()
	recent, err := localcache.New[store.Key](localcache.Config{Entries: 100, Fresh: time.Second}, localcache.OlderCount)
	require.NoError(t, err)
	memory := localcache.NewCounts(recent, 100)
	for k, v := range holding(o.memory) {
		v.AsOf = time.Now().Add(-o.age).UnixMicro()
		memory.Offer(k, v, time.Time{})
	}
	counts := fallback.NewCounts(fallback.CountSources{
		Memory: memory, Databases: 1, Home: func(likes.Item) int { return 0 },
		Cached: func(_ context.Context, _ []store.Key, out []fallback.Answer) []int {
			if !o.trusted {
				return []int{0}
			}
			out[0].Value = value(o.cache)
			return nil
		},
		Stored: func(_ context.Context, _ int, keys []store.Key, out []localcache.Count) error {
			if o.down {
				return likes.ErrUnavailable
			}
			if keys[0] != post {
				<-time.After(time.Second)
			}
			out[0] = value(stored)
			return nil
		},
		LastCached: func(context.Context, []store.Key) map[store.Key]localcache.Count { return holding(o.cache) },
		Replicated: func(context.Context, int, []store.Key) map[store.Key]localcache.Count { return holding(o.replica) },
		Strained:   func() bool { return true },
		Current:    func(int, store.CacheValue) bool { return !o.oldEpoch },
		Degraded:   func(n int) { degraded += n },
		Now:        time.Now, Staleness: 3 * time.Second, Timeout: 2 * time.Second,
	})
	background(t, counts.Run)
	if o.busy {
		background(t, func(ctx context.Context) {
			counts.Fetch(ctx, []store.Key{{Counter: likes.Views}}, make([]fallback.Answer, 1))
		})
		<-time.After(time.Millisecond)
	}
	out := make([]fallback.Answer, 1)
	counts.Fetch(t.Context(), []store.Key{post}, out)
	return out[0], degraded
}

func TestTheOrderOfSources(t *testing.T) {
	for name, c := range map[string]struct {
		outage
		want     int64
		stale    bool
		degraded int
	}{
		"a trusted cache":            {outage: outage{cache: 2, trusted: true}, want: 2},
		"an idle database":           {outage: outage{memory: 1, cache: 2}, want: stored},
		"busy, a young value":        {outage: outage{busy: true, memory: 1, age: 2 * time.Second}, want: 1, degraded: 1},
		"busy, an older value":       {outage: outage{busy: true, memory: 1, age: 4 * time.Second}, want: 1, stale: true, degraded: 1},
		"busy, a value too old":      {outage: outage{busy: true, memory: 1, age: 61 * time.Second}, want: stored},
		"busy, an earlier epoch":     {outage: outage{busy: true, memory: 1, oldEpoch: true}, want: stored},
		"busy, no value":             {outage: outage{busy: true, cache: 2}, want: stored},
		"down, memory is newest":     {outage: outage{down: true, memory: 3, cache: 2, replica: 1}, want: 3, stale: true},
		"down, the cache is newest":  {outage: outage{down: true, memory: 1, cache: 3, replica: 2}, want: 3, stale: true},
		"down, a replica is newest":  {outage: outage{down: true, memory: 2, cache: 1, replica: 3}, want: 3, stale: true},
		"down, and nothing is known": {outage: outage{down: true}},
	} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				got, degraded := c.fetch(t)
				require.Equal(t, c.want == 0, got.Err != nil, got.Err)
				require.Equal(t, c.want, got.Value.N)
				require.Equal(t, c.stale, got.Value.Stale)
				require.Equal(t, c.degraded, degraded)
			})
		})
	}
}
