package tier2_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/batch"
	"likectl/pkg/likes"
	"likectl/pkg/preload"
	"likectl/pkg/store"
	"likectl/tiers/simtest"
	"likectl/tiers/tier2"
)

func TestCompare_ReachesCountsThatAreOnlyInMemory(t *testing.T) {
	t.Parallel()
	onRig(t, true, func(t *testing.T, old *rig) {
		watched := func(d *tier2.Deps, b *batch.Config) {
			withSets(d, b)
			p, _ := d.Primary.(countedPrimary)
			d.Cells = simtest.Watched{Cells: simtest.Cells{Node: p.Node}}
		}
		reader, other := startRig(t, old.world, 1, watched), startRig(t, old.world, 2, watched)
		defer reader.close(t)
		defer other.close(t)
		later := func() int64 {
			<-time.After(10 * time.Second)
			return reader.Counts(t.Context(), likes.Likes, []likes.Item{item(1)}, nil)[0].N
		}
		<-time.After(10 * time.Second)
		wrong := &preload.Counted{Item: item(1), Values: []store.CellValue{{Epoch: old.world.epoch, N: 9}}}
		reader.ExpectCounts(&preload.Query{Counters: []likes.Counter{likes.Likes}, Counted: []*preload.Counted{wrong}})()
		require.EqualValues(t, 9, later())
		_, err := other.Compare(t.Context(), []store.Key{{Counter: likes.Likes, Item: item(1)}}, false)
		require.NoError(t, err)
		require.Zero(t, later())
	})
}
