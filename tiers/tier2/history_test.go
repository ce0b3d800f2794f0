package tier2_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/batch"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier2"
)

func withHistories(d *tier2.Deps, b *batch.Config) {
	noted(d, b)
	d.SetSource = simtest.Histories{SetSource: d.SetSource}
}

// onLongHistory runs a test on two instances. User 7 likes the items 1000 to 2999, and has had a feed of the items 1 to 50.
func onLongHistory(t *testing.T, test func(t *testing.T, reader, writer *rig)) {
	t.Helper()
	onRig(t, true, func(t *testing.T, old *rig) {
		reader, writer := startRig(t, old.world, 1, withHistories), startRig(t, old.world, 2, withHistories)
		defer reader.close(t)
		defer writer.close(t)
		old.world.Mu.Lock()
		for n := range 2000 {
			old.world.edges[likeOf(7, 1000+n)] = likes.Register{Liked: true, Clock: 1}
		}
		old.world.Mu.Unlock()
		<-time.After(10 * time.Second)
		reader.page(t, 1)
		test(t, reader, writer)
	})
}

func TestHas_ALongHistoryLooksUpOnlyItsOwnItems(t *testing.T) {
	t.Parallel()
	onLongHistory(t, func(t *testing.T, reader, writer *rig) {
		<-time.After(5 * time.Second)
		writer.like(t, likeOf(7, 990))
		reader.took()
		liked, _ := reader.page(t, 100)
		require.Empty(t, liked)
		require.Empty(t, reader.took())
		liked, _ = reader.page(t, 951)
		require.Equal(t, []int{990, 1000}, liked)
		require.Equal(t, map[string][]int{"registers": {2}}, reader.took())
	})
}

func TestHas_ALongHistoryShowsAnotherInstancesWritesAtOnce(t *testing.T) {
	t.Parallel()
	onLongHistory(t, func(t *testing.T, reader, writer *rig) {
		for range 20 {
			writer.like(t, likeOf(7, 3))
			liked, _ := reader.page(t, 1)
			require.Equal(t, []int{3}, liked)
			require.NoError(t, writer.Apply(t.Context(), []likes.Mutation{{Op: likes.Clear, Edge: likeOf(7, 3)}})[0].Err)
			liked, _ = reader.page(t, 1)
			require.Empty(t, liked)
		}
	})
}

func TestHas_ALongHistoryDuringAnOutage(t *testing.T) {
	t.Parallel()
	onLongHistory(t, func(t *testing.T, reader, writer *rig) {
		writer.like(t, likeOf(7, 3))
		<-time.After(5 * time.Second)
		reader.world.Mu.Lock()
		clear(reader.world.Redis.Sets)
		clear(reader.world.Redis.Entries)
		reader.world.Mu.Unlock()
		reader.page(t, 951)
		<-time.After(5 * time.Second)
		reader.primary.set(true)
		<-time.After(5 * time.Second)

		got := reader.Has(t.Context(), likes.Likes, 7, []likes.Item{item(500), item(1000), item(1001), item(3)}, nil)
		require.Equal(t, likes.Membership{Stale: true}, got[0], "never liked")
		require.True(t, got[1].Liked, "shown before the outage")
		require.ErrorIs(t, got[2].Err, likes.ErrUnavailable)
		require.ErrorIs(t, got[3].Err, likes.ErrUnavailable, "memory has a state from before the like, whose note is gone")
	})
}

func TestHas_APageWhoseSetIsGoneDeniesNoLikeDuringAnOutage(t *testing.T) {
	t.Parallel()
	onLongHistory(t, func(t *testing.T, reader, writer *rig) {
		require.False(t, reader.Has(t.Context(), likes.Likes, 7, []likes.Item{item(3)}, nil)[0].Liked)
		writer.like(t, likeOf(7, 3))
		reader.primary.set(true)
		<-time.After(5 * time.Second)
		reader.world.Mu.Lock()
		clear(reader.world.Redis.Sets)
		clear(reader.world.Redis.Entries)
		reader.world.Mu.Unlock()

		page := []likes.Item{item(3), item(4), item(5), item(6), item(7)}
		got := reader.Has(t.Context(), likes.Likes, 7, page, nil)
		require.ErrorIs(t, got[0].Err, likes.ErrUnavailable)
		alone := reader.Has(t.Context(), likes.Likes, 7, page[:1], nil)
		require.ErrorIs(t, alone[0].Err, likes.ErrUnavailable)
	})
}
