package reactioncache

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
)

// rig is a Cache on a simulated Redis, and a database in which every user likes the first items.
type rig struct {
	*Cache
	world  *simtest.World
	length int
	delay  time.Duration

	statements atomic.Int64
	fails      atomic.Bool
}

func (r *rig) SetGeneration(context.Context) (int64, error) { return 1, nil }

func (r *rig) UserEdges(ctx context.Context, user likes.UserID, limit int) ([]store.SlotEdge, error) {
	r.statements.Add(1)
	if r.fails.Load() {
		return nil, likes.ErrUnavailable
	}
	edges := make([]store.SlotEdge, min(limit, r.length))
	for i := range edges {
		edges[i].Edge = likes.Edge{User: user, Item: post(1 + i)}
	}
	select {
	case <-time.After(r.delay):
		return edges, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func onRig(t *testing.T, length int, delay time.Duration, test func(*testing.T, *rig)) {
	t.Helper()
	simtest.Bubble(t, func(t *testing.T) {
		r := &rig{world: simtest.NewWorld(1, "none"), length: length, delay: delay}
		r.world.Without.Youth = true
		db := Database{Edges: simtest.Histories{SetSource: r}, Guard: breaker.Trusted{}.Do}
		redis := simtest.NotedSets{Sets: simtest.Sets{Node: r.world.NewNode("api", 0, 0, 0)}}
		r.Cache = New(redis, nil, Source{Whole: db.Read, Items: new(Lister).In(db)})
		ctx, stop := context.WithCancel(t.Context())
		var worker sync.WaitGroup
		worker.Go(func() { r.Run(ctx) })
		defer worker.Wait()
		defer stop()
		test(t, r)
	})
}

func (r *rig) feed(t *testing.T, user likes.UserID) Set {
	set, _ := r.Get(t.Context(), user, Terms{Generation: 1}, nil)
	return set
}

func (r *rig) like(t *testing.T, user likes.UserID, item int) {
	_, err := r.Note(t.Context(), []store.Write{{Edge: likes.Edge{User: user, Item: post(item)}}})
	require.NoError(t, err)
}

func TestSlowLoadsDoNotPileUp(t *testing.T) {
	onRig(t, 1, time.Hour, func(t *testing.T, r *rig) {
		var feeds sync.WaitGroup
		for user := range likes.UserID(9) {
			feeds.Go(func() { r.feed(t, 1+user) })
			<-time.After(readTimeout / 10)
		}
		feeds.Wait()
		require.EqualValues(t, maxLoads, r.statements.Swap(0))

		require.Empty(t, r.feed(t, 1))
		require.Zero(t, r.statements.Load(), "a load that timed out is not repeated")
		<-time.After(retryAfter)
		r.delay = 0
		require.NotEmpty(t, r.feed(t, 1))
	})
}

func TestARefusedLoadIsRepeatedAtOnce(t *testing.T) {
	onRig(t, 1, 0, func(t *testing.T, r *rig) {
		r.fails.Store(true)
		require.Empty(t, r.feed(t, 1))
		r.fails.Store(false)
		require.NotEmpty(t, r.feed(t, 1))
	})
}

// With this delay, the items of a thousand likes take two statements and two seconds.
const slowly = 100 * time.Millisecond

func TestFingerprintsKeepALikeThatIsMadeMeanwhile(t *testing.T) {
	onRig(t, 1000, slowly, func(t *testing.T, r *rig) {
		r.feed(t, 1)
		<-time.After(time.Second)
		r.like(t, 1, 5000)
		require.True(t, r.feed(t, 1).IsMarker())
		<-time.After(time.Minute)
		set := r.feed(t, 1)
		require.False(t, set.Answers(post(5000)))
		for item := 1; item <= 2000; item++ {
			require.Equal(t, item > 1000, set.Answers(post(item)), item)
		}
		require.EqualValues(t, 1+2, r.statements.Load())
	})
}

func TestFingerprintsDoNotOutliveAnEviction(t *testing.T) {
	for _, returns := range []bool{false, true} {
		onRig(t, 1000, slowly, func(t *testing.T, r *rig) {
			m := marked{user: 1, marker: r.feed(t, 1)}
			<-time.After(time.Second)
			_, err := r.Drop(t.Context(), []likes.UserID{1})
			require.NoError(t, err)
			var later Set
			if returns {
				r.markers.known.forget(1) // as on another instance
				later = r.feed(t, 1)
			}
			<-time.After(time.Minute)
			require.Equal(t, later, r.Last(t.Context(), 1))

			require.ErrorIs(t, r.replaceMarker(t.Context(), m, nil), errMarkerGone, "an eviction just before the lease")
			require.Empty(t, r.world.Redis.Sets, "no key names the user, who may be erased")
		})
	}
}

// countedGets counts the reads of the shared cache.
type countedGets struct {
	Editor
	gets *atomic.Int64
}

func (c countedGets) GetSets(ctx context.Context, users []likes.UserID, out []store.CachedSet) {
	c.gets.Add(1)
	c.Editor.GetSets(ctx, users, out)
}

func TestFeedsSkipTheSharedCacheWhileTheyWaitForFingerprints(t *testing.T) {
	onRig(t, 1000, 0, func(t *testing.T, r *rig) {
		var gets atomic.Int64
		behind := New(countedGets{r.shared, &gets}, nil, r.source) // its worker never runs
		feed := func(generation Generation) Set {
			set, _ := behind.Get(t.Context(), 1, Terms{Generation: generation}, nil)
			return set
		}
		for range 20 {
			require.True(t, feed(1).IsMarker())
		}
		require.EqualValues(t, 1, gets.Load())

		r.feed(t, 1)
		<-time.After(time.Second)
		require.True(t, r.feed(t, 1).Answers(post(5000)), "the instance that adds the fingerprints uses them at once")
		<-time.After(knownFor)
		require.True(t, feed(1).Answers(post(5000)), "the other finds them")

		require.True(t, feed(2).isOf(2))
		require.True(t, feed(3).isOf(3), "a marker is known only in its generation")
	})
}

func TestAnIncompleteReadLeavesTheMarker(t *testing.T) {
	for name, c := range map[string]struct {
		length int
		delay  time.Duration
		fails  bool
	}{
		"an error": {1000, slowly, true},
		"too many": {maxEdges + itemsPerStatement, 0, false},
		"too slow": {10_000, slowly, false},
	} {
		onRig(t, c.length, c.delay, func(t *testing.T, r *rig) {
			r.feed(t, 1)
			<-time.After(time.Second / 2)
			r.fails.Store(c.fails)
			<-time.After(retryAfter / 2)
			r.statements.Store(0)
			require.True(t, r.feed(t, 1).IsMarker(), name)
			<-time.After(time.Second)
			require.Zero(t, r.statements.Load(), name)
		})
	}
}

func TestFingerprintsTakeATenthOfASlowDatabase(t *testing.T) {
	onRig(t, 1000, slowly, func(t *testing.T, r *rig) {
		const visitors = 200
		began := time.Now()
		for user := range likes.UserID(visitors) {
			r.feed(t, 1+user)
		}
		inBackground := time.Duration(r.statements.Swap(0)-visitors) * slowly
		require.InDelta(t, 0.1, inBackground.Seconds()/time.Since(began).Seconds(), 0.01)
		<-time.After(time.Minute)
		require.LessOrEqual(t, r.statements.Load(), int64(3), "the other visitors have left")
	})
}

func TestALongSetWithManyNotesStartsAgain(t *testing.T) {
	onRig(t, 100, 0, func(t *testing.T, r *rig) {
		r.feed(t, 1)
		<-time.After(time.Second)
		for item := range maxNotes + 1 {
			require.Equal(t, item, r.feed(t, 1).noteCount())
			r.like(t, 1, 1+item)
		}
		require.Zero(t, r.feed(t, 1).noteCount())
	})
}
