package tier2_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/batch"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier2"
)

func TestCompare_ReachesCountsThatAreOnlyInMemory(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, old *rig) {
		reader, other := startRig(t, old.world, 1, watched), startRig(t, old.world, 2, watched)
		defer reader.close(t)
		defer other.close(t)
		later := func() int64 {
			<-time.After(10 * time.Second)
			return reader.Counts(t.Context(), likes.Likes, []likes.Item{item(1)}, nil)[0].N
		}
		<-time.After(10 * time.Second)
		wrong := &store.PreloadItem{Item: item(1), Values: []store.CacheValue{{Epoch: old.world.epoch, N: 9}}}
		reader.ExpectCounts(&store.PreloadQuery{Counters: []likes.Counter{likes.Likes}, Counted: []*store.PreloadItem{wrong}})()
		require.EqualValues(t, 9, later())
		_, err := other.Compare(t.Context(), []store.Key{{Counter: likes.Likes, Item: item(1)}}, false)
		require.NoError(t, err)
		require.Zero(t, later())
	})
}

func TestLikesOfACachedItemCauseNoReadOfIt(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, old *rig) {
		writer, reader := startRig(t, old.world, 1, watched), startRig(t, old.world, 2, watched)
		defer writer.close(t)
		defer reader.close(t)
		<-time.After(10 * time.Second)
		for round := range 20 {
			for _, r := range []*rig{writer, reader} {
				require.EqualValues(t, 40*round, r.count(t, 1).N)
				if took := r.took(); round > 0 {
					require.Empty(t, took["get"])
					require.Empty(t, took["mark"])
				}
			}
			<-time.After(2 * time.Second)
			ms := make([]likes.Mutation, 40) // so many that their entries are not filled
			for n := range ms {
				ms[n] = likes.Mutation{Op: likes.Set, Edge: likeOf(1+40*round+n, 1)}
			}
			writer.Apply(t.Context(), ms)
			<-time.After(time.Second)
		}
	})
}

// watched gives an instance users' sets and the log of changed counts.
func watched(d *tier2.Deps, b *batch.Config) {
	withSets(d, b)
	p, _ := d.Primary.(countedPrimary)
	d.Cache = watchedCells{countedCells(p), simtest.Watched{SharedCache: simtest.SharedCache{Node: p.Node}}}
}

type watchedCells struct {
	countedCells
	localcache.ChangeLog
}
