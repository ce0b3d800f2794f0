package tier3

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
)

func TestATokenNamesItsPartitionInOneByte(t *testing.T) {
	s := &Service{Backends: Backends{Stripes: 16}, layout: shard.Layout{Partitions: shard.MaxPartitions, Stripes: 16}}
	for n := range 1000 {
		e := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(1 + n)}, User: likes.UserID(1 + n)}
		partition := s.partition(e)
		if n%3 == 0 {
			e.Counter, partition = likes.Views, s.layout.At(e.Item, n%16)
		}
		got := s.tokenOf(likes.Version{Edge: e, Mark: s.mark(true, s.markedPartition(e, partition), 7)})
		require.Equal(t, partition, got.partition)
		require.EqualValues(t, 7, got.offset)
	}
}
