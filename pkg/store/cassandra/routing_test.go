package cassandra

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

func TestRequestsAreSharedWithinANodeAndTheLimits(t *testing.T) {
	for name, c := range map[string]struct {
		rows, perPartition, nodes int
		want                      []int
	}{
		"ten partitions at most":      {25, 1, 1, []int{10, 10, 5}},
		"24 rows at most":             {50, 10, 1, []int{20, 20, 10}},
		"large partitions stay whole": {80, 40, 1, []int{40, 40}},
		"each node has its own":       {12, 1, 3, []int{4, 4, 4}},
	} {
		partition := func(i int) int { return i / c.perPartition }
		node := func(i int) int { return partition(i) % c.nodes }
		groups := byPartition(c.rows, perStatement, partition)
		requests := combine(groups, sharedPartitions, node)
		require.ElementsMatch(t, slices.Concat(groups...), slices.Concat(requests...), name)
		require.Len(t, requests, len(c.want), name)
		for n, r := range requests {
			require.Len(t, r, c.want[n], name)
			require.False(t, slices.ContainsFunc(r, func(i int) bool { return node(i) != node(r[0]) }), name)
		}
	}
}

func TestRoutingKeys(t *testing.T) {
	p := stripe{store.Key{Counter: 4, Item: likes.Item{Type: 3, ID: 0x1234}}, 15}
	require.Equal(t, "0002000400"+"0002000300"+"0008000000000000123400"+"0002000f00", hex.EncodeToString(p.routingKey()))
	require.Equal(t, "0000000000000102", hex.EncodeToString(userRoutingKey(0x102)))
}
