package tier3_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier3"
)

func TestHas_AStrainedPageAsksTheEdgeStoreOnce(t *testing.T) {
	t.Parallel()
	simtest.Bubble(t, func(t *testing.T) {
		r := newRun(1)
		r.world = newWorld(1, "none", intact, 4)
		r.splitUp()
		r.boot(t, 0) // without an aggregator, the caches are out of use
		<-time.After(2 * time.Second)
		items := make([]likes.Item, 20)
		r.Mu.Lock()
		for i := range items {
			e := edgeOf(likes.ItemID(i+1), 7)
			items[i] = e.Item
			r.split.cassandra.edges[e] = likes.Register{Liked: i%2 == 0, Clock: 1}
		}
		r.Mu.Unlock()

		own := r.apis[0].service.Has(likes.Lenient(t.Context()), likes.Likes, 7, items, nil)
		r.apis[0].quit(t.Context())
		r.ends.Wait()
		r.split.close(t.Context())

		require.Equal(t, 1, r.split.cassandra.statements)
		for i, m := range own {
			require.NoError(t, m.Err)
			require.Equal(t, i%2 == 0, m.Liked)
		}
	})
}

// countedRecents takes 5 ms for a read.
type countedRecents struct {
	store.Recents
	reads *atomic.Int64
}

func (c countedRecents) Get(ctx context.Context, keys []store.CacheKey, out []store.CacheEntry) {
	c.reads.Add(1)
	<-time.After(5 * time.Millisecond)
	c.Recents.Get(ctx, keys, out)
}

func TestHas_StrainedReadsShareTheirRecents(t *testing.T) {
	t.Parallel()
	var reads, liked atomic.Int64
	onBench(t, false, func(t *testing.T, b *bench) {
		b.recent(edgeOf(1, 7), b.clock.Now(), 1)
		var visitors sync.WaitGroup
		for user := range likes.UserID(50) {
			visitors.Go(func() { liked.Add(simtest.Bit(b.has(edgeOf(1, user+1)).Liked)) })
		}
		visitors.Wait()
		require.EqualValues(t, 1, liked.Load())
		require.LessOrEqual(t, reads.Load(), int64(2))
	}, func(b *tier3.Backends, _ *tier3.Own) { b.Recents = countedRecents{b.Recents, &reads} })
}

func TestHas_ALenientReadDoesNotGuessWhatTheCacheHasMissed(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 7)
		lenient := func() likes.Membership {
			return b.Has(likes.Lenient(t.Context()), e.Counter, e.User, []likes.Item{e.Item}, nil)[0]
		}
		fallBehind := func(user likes.UserID) {
			<-time.After(time.Second)
			b.do(likes.Set, edgeOf(1, user))
			<-time.After(5 * time.Second)
		}
		fallBehind(8)
		b.Mu.Lock()
		b.Cut = time.Now().Add(time.Second)
		b.Mu.Unlock()
		<-time.After(2 * time.Second)
		require.ErrorIs(t, lenient().Err, likes.ErrUnavailable)
		require.Equal(t, likes.Membership{Stale: true}, b.has(e))

		b.apply()
		fallBehind(9)
		require.Equal(t, likes.Membership{Stale: true}, lenient(), "the database has the likes from the cache's outage")
	})
}
