package tier3_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/internal/reactioncache"
)

// cacheSetWithoutEdges stores the set that user 7 gets from the other databases while one is down.
func (b *bench) cacheSetWithoutEdges(long bool) {
	sets := reactioncache.New(simtest.NotedSets{Sets: simtest.Sets{Node: b.Node}}, nil, reactioncache.Source{
		Whole: func(context.Context, []likes.UserID, int) []reactioncache.Edges {
			return []reactioncache.Edges{{Long: long}}
		},
		Items: func(context.Context, likes.UserID) ([]likes.Item, error) { return nil, nil },
	})
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Second/2)
	defer cancel()
	sets.Get(ctx, 7, reactioncache.Terms{Generation: 1}, nil)
	sets.Run(ctx)
	require.True(b.t, sets.Last(b.t.Context(), 7).Answers(edgeOf(1, 7).Item))
}

func TestHas_OldMemoryIsNoAnswerDuringAnOutage(t *testing.T) {
	t.Parallel()
	for name, cacheSet := range map[string]func(*bench){
		"no set":               func(*bench) {},
		"a partial set":        func(b *bench) { b.cacheSetWithoutEdges(false) },
		"partial fingerprints": func(b *bench) { b.cacheSetWithoutEdges(true) },
	} {
		t.Run(name, func(t *testing.T) {
			onBench(t, false, func(t *testing.T, b *bench) {
				likedSince, unlikedSince, justShown := edgeOf(1, 7), edgeOf(2, 7), edgeOf(3, 7)
				b.tell()
				for e, liked := range map[likes.Edge]bool{likedSince: false, unlikedSince: true} {
					b.store(e, likes.Register{Liked: liked, Clock: b.clock.Now()})
					require.Equal(t, liked, b.has(e).Liked)
					b.store(e, likes.Register{Liked: !liked, Clock: b.clock.Now()})
				}
				<-time.After(time.Minute)
				b.store(justShown, likes.Register{Liked: true, Clock: b.clock.Now()})
				b.tell()
				require.True(t, b.has(justShown).Liked)
				b.databaseAway(time.Hour)
				<-time.After(time.Minute)
				cacheSet(b)

				got := b.Has(t.Context(), likes.Likes, 7, []likes.Item{likedSince.Item, unlikedSince.Item, justShown.Item}, nil)
				require.ErrorIs(t, got[0].Err, likes.ErrUnavailable)
				require.ErrorIs(t, got[1].Err, likes.ErrUnavailable)
				require.True(t, got[2].Liked)
				require.True(t, got[2].Stale)
			})
		})
	}
}

func TestHas_AnOlderSetConfirmsMemoryDuringAnOutage(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		b.Without.Youth = true
		e := edgeOf(1, 7)
		b.store(e, likes.Register{Liked: true, Clock: b.clock.Now()})
		b.cacheSetWithoutEdges(true)
		b.tell()
		require.True(t, b.has(e).Liked)
		<-time.After(10 * time.Second)
		b.tell()
		b.databaseAway(time.Hour)
		require.True(t, b.has(e).Liked, "the set would have a note of a later write")
	})
}
