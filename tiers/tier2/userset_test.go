package tier2_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/batch"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier2"
)

func (p primary) UserEdges(ctx context.Context, u likes.UserID, limit int) ([]store.SlotEdge, error) {
	var found []store.SlotEdge
	if err := p.step(ctx, "read", func() error { found = simtest.UserEdges(p.edges, u, limit); return nil }); err != nil {
		return nil, err
	}
	return found, nil
}

func (c countedPrimary) UserEdges(ctx context.Context, u likes.UserID, limit int) ([]store.SlotEdge, error) {
	c.note("set", 1)
	return c.primary.UserEdges(ctx, u, limit)
}

func (p primary) SetGeneration(context.Context) (int64, error) { return 1 + p.oldRemovals.Load(), nil }

func withSets(d *tier2.Deps, _ *batch.Config) {
	p, _ := d.Primary.(countedPrimary)
	d.SetSource, d.SetCache = p, simtest.Sets{Node: p.Node}
}

// page returns which of 50 items from one on user 7 likes.
func (r *rig) page(t *testing.T, from int) (liked []int, stale bool) {
	t.Helper()
	items := make([]likes.Item, 50)
	for i := range items {
		items[i] = item(from + i)
	}
	for i, m := range r.Has(t.Context(), likes.Likes, 7, items, nil) {
		require.NoError(t, m.Err)
		if stale = stale || m.Stale; m.Liked {
			liked = append(liked, from+i)
		}
	}
	return liked, stale
}

func TestHas_AnswersNewPagesFromTheUsersSet(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, old *rig) {
		r := startRig(t, old.world, 2, withSets)
		defer r.close(t)
		likesIn := func(from int, want ...int) {
			t.Helper()
			got, stale := r.page(t, from)
			require.Equal(t, want, got)
			require.False(t, stale)
		}
		r.like(t, likeOf(7, 210))
		<-time.After(10 * time.Second)
		r.took()
		for from := 0; from < 200; from += 50 {
			likesIn(from)
		}
		likesIn(200, 210)
		require.Equal(t, map[string][]int{"set": {1}}, r.took())

		other := startRig(t, r.world, 1, withSets)
		defer other.close(t)
		<-time.After(5 * time.Minute)
		other.took()
		elsewhere, _ := other.page(t, 200)
		require.Equal(t, []int{210}, elsewhere)
		require.Empty(t, other.took(), "another instance, minutes later")

		old.like(t, likeOf(7, 410))
		r.oldRemovals.Add(1)
		<-time.After(r.Contract().EdgeStaleness)
		likesIn(400, 410) // written by a release that drops no sets

		r.like(t, likeOf(7, 220))
		likesIn(200, 210, 220)
		replay := likes.Mutation{Op: likes.Set, Edge: likeOf(7, 230), Fixed: r.clock.Now()}
		require.NoError(t, r.Apply(t.Context(), []likes.Mutation{replay})[0].Err)
		likesIn(200, 210, 220, 230)
		likesIn(200, 210, 220, 230)

		likesIn(0)
		token := other.like(t, likeOf(7, 310)).Version
		require.True(t, r.has(t, likeOf(7, 310), token).Liked, "a token is not answered from an older set")
		other.like(t, likeOf(7, 320))
		<-time.After(r.Contract().EdgeStaleness)
		likesIn(300, 310, 320)
		likesIn(300, 310, 320)

		r.primary.set(true)
		<-time.After(r.Contract().EdgeStaleness)
		got, stale := r.page(t, 1000)
		require.Empty(t, got, "the last set is the last known state")
		require.True(t, stale)
	})
}

func noted(d *tier2.Deps, _ *batch.Config) {
	p, _ := d.Primary.(countedPrimary)
	d.SetSource, d.SetCache = p, simtest.NotedSets{Sets: simtest.Sets{Node: p.Node}}
}

func TestHas_ALikeJustBeforeAnOutageIsNotDenied(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, old *rig) {
		reader, writer := startRig(t, old.world, 1, noted), startRig(t, old.world, 2, noted)
		defer reader.close(t)
		defer writer.close(t)
		<-time.After(10 * time.Second)
		e := likeOf(7, 3)
		reader.page(t, 1)
		require.False(t, reader.has(t, e).Liked)
		writer.like(t, e)
		for _, r := range []*rig{old, reader, writer} {
			r.primary.set(true)
		}
		<-time.After(10 * time.Second)
		old.world.Mu.Lock()
		delete(old.world.Redis.Entries, e) // the writer had no time to fill it
		old.world.Mu.Unlock()
		require.ErrorIs(t, reader.Has(t.Context(), e.Counter, e.User, []likes.Item{e.Item}, nil)[0].Err, likes.ErrUnavailable)
		require.True(t, writer.has(t, e).Liked)
	})
}

func TestHas_AnOldUnlikeDoesNotDenyAnotherInstancesLike(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, old *rig) {
		first := startRig(t, old.world, 1, noted)
		defer first.close(t)
		second := startRig(t, old.world, 2, noted)
		defer second.close(t)
		likedAgain, justUnliked := likeOf(7, 3), likeOf(7, 4)
		<-time.After(10 * time.Second)
		first.page(t, 1)
		first.like(t, likedAgain)
		first.unlike(t, likedAgain)
		<-time.After(time.Second)
		second.like(t, likedAgain)
		<-time.After(10 * time.Second)
		first.like(t, justUnliked)
		first.unlike(t, justUnliked)
		for _, r := range []*rig{old, first, second} {
			r.primary.set(true)
		}
		<-time.After(10 * time.Second)
		old.world.Mu.Lock()
		clear(old.world.Redis.Entries) // evicted
		old.world.Mu.Unlock()

		got := first.Has(t.Context(), likes.Likes, 7, []likes.Item{likedAgain.Item, justUnliked.Item}, nil)
		require.ErrorIs(t, got[0].Err, likes.ErrUnavailable, "%+v", got[0])
		require.NoError(t, got[1].Err)
		require.False(t, got[1].Liked)
	})
}

func TestHas_ALikeKeepsALargeSet(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, old *rig) {
		reader, writer := startRig(t, old.world, 1, noted), startRig(t, old.world, 2, noted)
		defer reader.close(t)
		defer writer.close(t)
		old.world.Mu.Lock()
		for n := range 10_000 {
			old.world.edges[likeOf(7, 1000+n)] = likes.Register{Liked: true, Clock: 1}
		}
		old.world.Mu.Unlock()
		<-time.After(10 * time.Second)
		reader.page(t, 1)
		writer.like(t, likeOf(7, 990))
		reader.took()
		liked, _ := reader.page(t, 2000)
		require.Len(t, liked, 50)
		require.Empty(t, reader.took())
		liked, _ = reader.page(t, 951)
		require.Equal(t, []int{990, 1000}, liked)
		require.NotContains(t, reader.took(), "set", "only the written edge is read")
		liked, _ = reader.page(t, 951)
		require.Equal(t, []int{990, 1000}, liked)
		require.Empty(t, reader.took())
	})
}
