package near_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/bubbletest"
	"likectl/pkg/likes"
)

func TestRenew_KeepsFreshOnlyWhatIsUsed(t *testing.T) {
	t.Parallel()
	bubbletest.Run(t, func(t *testing.T) {
		const used = 100
		c, fetched := open(t, 10_000), map[likes.Edge]int{}
		for n := range 2 * used {
			c.Offer(key(n), value{1, 1}, time.Now())
		}
		ctx, stop := context.WithCancel(t.Context())
		var renewing sync.WaitGroup
		renewing.Go(func() {
			c.Renew(ctx, used, func(keys []likes.Edge) {
				for _, k := range keys {
					fetched[k]++
					c.Offer(k, value{2, 2}, time.Now())
				}
			})
		})
		defer stop()
		for range 10 {
			for n := range used {
				_, fresh := c.Use(key(n), time.Now())
				require.True(t, fresh)
			}
			time.Sleep(333 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		stop()
		renewing.Wait()
		require.Len(t, fetched, used)
		require.Equal(t, 7, fetched[key(0)], "once in 0.85 s, and four times after its last use")
		v, fresh := c.Use(key(0), time.Now())
		require.Equal(t, value{2, 2}, v)
		require.False(t, fresh)
	})
}

func TestRenew_ASlowFetchCostsNoRenewals(t *testing.T) {
	t.Parallel()
	bubbletest.Run(t, func(t *testing.T) {
		c, renewals := open(t, 10_000), 0
		c.Offer(key(0), value{1, 1}, time.Now())
		c.Use(key(0), time.Now())
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		c.Renew(ctx, 1, func(keys []likes.Edge) {
			time.Sleep(10 * time.Millisecond)
			c.Offer(keys[0], value{1, 1}, time.Now())
			renewals++
		})
		require.Equal(t, 4, renewals)
	})
}

// A cache with room for all keys behaves like a map, whatever is added and dropped.
func TestCache_FindsAllThatItHas(t *testing.T) {
	t.Parallel()
	const keys = 2000
	c, want, rng := open(t, 100_000), map[int]value{}, rand.New(rand.NewPCG(1, 2))
	for step := range int64(100_000) {
		n := rng.IntN(keys)
		got, _, ok := c.Last(key(n))
		if known, there := want[n]; got != known || ok != there {
			t.Fatalf("step %d: key %d has %v, %v; want %v, %v", step, n, got, ok, known, there)
		}
		if rng.IntN(3) == 0 {
			c.Drop(key(n))
			delete(want, n)
		} else {
			want[n] = c.Offer(key(n), value{step, step}, time.Now())
		}
	}
	require.Equal(t, len(want), c.Len())
}

func TestCache_EvictsUnusedKeysFirst(t *testing.T) {
	t.Parallel()
	c, missed := open(t, 6400), 0
	for n := range 100_000 {
		c.Offer(key(100+n), value{}, time.Now())
		if _, _, ok := c.Last(key(n % 100)); !ok {
			c.Offer(key(n%100), value{}, time.Now())
			missed++
		}
	}
	require.Less(t, missed, 300, "evicting at random would miss about 1,500 times")
}
