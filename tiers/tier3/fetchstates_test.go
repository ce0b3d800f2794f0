package tier3_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier3"
)

// countedStates counts the edges that are read without their clocks.
type countedStates struct {
	simtest.Histories
	read *atomic.Int64
}

func (c countedStates) States(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	c.read.Add(int64(len(edges)))
	return c.Histories.States(ctx, edges, out)
}

func TestHas_InABacklogOnlyComparedClocksAreRead(t *testing.T) {
	t.Parallel()
	var withoutClock atomic.Int64
	counting := func(b *tier3.Backends, _ *tier3.Own) {
		b.Databases[0].Sets = countedStates{simtest.Histories{SetSource: b.Databases[0].Sets}, &withoutClock}
	}

	onBench(t, false, func(t *testing.T, b *bench) {
		untouched, unlikedInLog, likedAgain := edgeOf(10, 7), edgeOf(20, 7), edgeOf(30, 7)
		tokenOfUnlike := b.do(likes.Clear, edgeOf(500, 7)).Version
		tokenOfUnlike.Edge = untouched // as if another instance had issued it

		b.recent(likedAgain, b.clock.Now(), 0)
		for _, e := range []likes.Edge{untouched, unlikedInLog, likedAgain} {
			b.store(e, likes.Register{Liked: true, Clock: b.clock.Now()})
		}
		b.recent(unlikedInLog, b.clock.Now(), 0)
		b.tellApplied(time.Now().Add(-5 * time.Second))

		require.Equal(t, []likes.ItemID{10, 30}, b.likedOf100(1))
		require.EqualValues(t, 98, withoutClock.Load(), "all but those in recents")

		page := []likes.Item{untouched.Item, unlikedInLog.Item, likedAgain.Item, edgeOf(40, 7).Item, edgeOf(50, 7).Item}
		got := b.Has(t.Context(), likes.Likes, 7, page, []likes.Version{tokenOfUnlike})
		require.NoError(t, got[0].Err)
		require.True(t, got[0].Liked, "the stored like is newer than the token")
	}, counting)
}
