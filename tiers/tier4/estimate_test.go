package tier4_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/progress/forecast"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

func TestFillingLikersByTimeIsEstimated(t *testing.T) {
	longtest.Only(t, "tiers")
	t.Parallel()
	const edges = 24_000 // more than the estimate reads
	ctx := t.Context()
	c, err := newConfig(t).CassandraStore()
	require.NoError(t, err)
	c.Keyspace = "estimate_" + tiertest.NameOf(t)
	_, err = cassandra.SchemaUp(ctx, c)
	require.NoError(t, err)
	s, err := cassandra.Open(ctx, c)
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	all := make([]store.SlotEdge, edges)
	for n := range all { // unlikes are scanned too, and cheaper to index
		all[n].Edge = likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(1 + n%8)}, User: likes.UserID(1 + n/8)}
		all[n].Register = likes.Register{Liked: n%100 == 0, Clock: 1, LikedAt: time.Unix(1, 0)}
	}
	for page := range slices.Chunk(all, 500) {
		require.NoError(t, s.Put(ctx, page))
	}

	scan := new(forecast.Scan)
	require.NoError(t, cassandra.FillByTime(ctx, c, scan))
	done, _ := scan.Rows()
	require.EqualValues(t, edges, done)
	estimate, err := s.EstimateRows(ctx)
	require.NoError(t, err)
	t.Logf("estimated %d of %d edges", estimate, edges)
	require.InEpsilon(t, edges, estimate, 0.2)
}
