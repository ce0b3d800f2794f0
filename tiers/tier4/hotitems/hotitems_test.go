package hotitems

import (
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlite"
	"likectl/testcontainers/support/bubbletest"
)

// Two aggregators hold half of an item's stripes each, so neither sees the threshold's worth itself.
func TestAnItemIsPromotedWithinASecondAndFoldedWhenAllFindItQuiet(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		db, err := sqlite.OpenCached(t.Context(), filepath.Join(t.TempDir(), "likes.db"))
		require.NoError(t, err)
		var running sync.WaitGroup
		t.Cleanup(func() { running.Wait(); require.NoError(t, db.Close()) })
		rule, layout := standard, shard.Layout{Partitions: 2, Stripes: 2}
		rule.FoldAfter = time.Minute
		var both [2]*Detector
		for p := range both {
			both[p] = New(db, Config{Rule: rule, Layout: layout, Log: slog.New(slog.DiscardHandler)})
			both[p].Leased([]store.PartitionLease{{Partition: p}})
			running.Go(func() { both[p].Run(t.Context()) })
		}
		edge := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}
		// write has each aggregator commit writes at the given rate, and says whether the item has shards then.
		write := func(d time.Duration, rates ...int) bool {
			for range d / (100 * time.Millisecond) {
				for p, rate := range rates {
					both[p].Committed(slices.Repeat([]store.Write{{Edge: edge}}, rate/10))
				}
				time.Sleep(100 * time.Millisecond)
			}
			sharded, err := db.ShardedCounts(t.Context())
			require.NoError(t, err)
			return len(sharded) > 0
		}
		require.False(t, write(time.Minute, 450, 450), "below the threshold")
		require.False(t, write(20*time.Second))
		require.False(t, write(9*time.Second, 510, 510), "not for long enough")
		require.True(t, write(2*time.Second, 510, 510))
		require.True(t, write(3*time.Minute, 0, 60), "one of them finds it busy")
		require.True(t, write(time.Minute, 10, 10), "not quiet for long enough")
		require.False(t, write(15*time.Second, 10, 10))
	})
}
