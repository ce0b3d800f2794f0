package tier3_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/tier3"
)

func TestHas_AnUnlikeIsNoAnswerOnceAnotherRegionMayHaveLiked(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		old, waiting := edgeOf(1, 7), edgeOf(2, 7)
		b.do(likes.Clear, old)
		<-time.After(5 * time.Second)
		b.store(old, likes.Register{Liked: true, Clock: b.clock.Now()})
		b.tell()
		b.do(likes.Clear, waiting)
		b.databaseAway(time.Minute)
		<-time.After(5 * time.Second)
		got := b.Has(t.Context(), likes.Likes, 7, []likes.Item{old.Item, waiting.Item}, nil)
		require.ErrorIs(t, got[0].Err, likes.ErrUnavailable)
		require.NoError(t, got[1].Err)
	}, func(_ *tier3.Backends, own *tier3.Own) { own.RegionName = "west" })
}

// onlyFirstItem is a database with a filter that knows one item.
type onlyFirstItem struct{ tier3.Store }

func (onlyFirstItem) Absent(_ context.Context, edges []likes.Edge) []bool {
	absent := make([]bool, len(edges))
	for i, e := range edges {
		absent[i] = e.Item.ID != 1
	}
	return absent
}

func TestHas_OneUnknownEdgeDoesNotFailThePage(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		b.tell()
		b.databaseAway(time.Minute)
		got := b.Has(t.Context(), likes.Likes, 7, []likes.Item{edgeOf(1, 7).Item, edgeOf(2, 7).Item}, nil)
		require.ErrorIs(t, got[0].Err, likes.ErrUnavailable)
		require.Zero(t, got[1])
	}, func(b *tier3.Backends, _ *tier3.Own) {
		b.Databases[0].Store = onlyFirstItem{b.Databases[0].Store}
	})
}

// The cache may lack any operation that waits in the log, so only the database's progress shows that an answer is current.
func TestHas_IsStaleWhileTheDatabaseLags(t *testing.T) {
	t.Parallel()
	for _, heartbeats := range []bool{true, false} {
		onBench(t, false, func(t *testing.T, b *bench) {
			<-time.After(time.Second)
			applied, e := time.Now(), edgeOf(1, 7)
			b.do(likes.Set, edgeOf(1, 8))
			for time.Since(applied) < 5*time.Second {
				if <-time.After(100 * time.Millisecond); heartbeats {
					b.tellApplied(applied)
				}
				if age, m := time.Since(applied), b.has(e); age < 2*time.Second || age > tier3Contract.EdgeStaleness {
					require.Equal(t, likes.Membership{Stale: age > tier3Contract.EdgeStaleness}, m, "after %v", age)
				}
			}
			b.store(e, likes.Register{Liked: true, Clock: 1})
			b.apply()
			<-time.After(600 * time.Millisecond)
			m := b.has(e)
			require.True(t, m.Liked && !m.Stale, "a stale answer is not cached: %+v", m)
		})
	}
}

func TestHas_DoesNotTrustASlowWrite(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 7)
		slow := sync.OnceFunc(func() {
			<-time.After(100 * time.Millisecond)
			b.store(e, likes.Register{Clock: likes.ClockAt(time.Now(), 9)}) // an unlike on another instance
			<-time.After(tier3Contract.EdgeStaleness)
		})
		b.log.of = func(int) error { slow(); return nil }
		b.do(likes.Set, e)
		require.False(t, b.has(e).Liked)
	})
}

// unreadableRecents fails while the cache still counts as up.
type unreadableRecents struct{ store.Recents }

func (unreadableRecents) Get(_ context.Context, _ []store.CacheKey, out []store.CacheEntry) {
	for i := range out {
		out[i].Err = likes.ErrUnavailable
	}
}

func TestHas_ALaggingDatabaseIsNoAnswerWithoutRecents(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		<-time.After(time.Second)
		require.Zero(t, b.has(edgeOf(1, 6)))
		b.do(likes.Set, edgeOf(1, 8))
		<-time.After(5 * time.Second)
		require.ErrorIs(t, b.has(edgeOf(1, 7)).Err, likes.ErrUnavailable)
	}, func(b *tier3.Backends, _ *tier3.Own) { b.Recents = unreadableRecents{b.Recents} })
}
