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

func TestFillingLikersByTimeIsEstimatedAndRefused(t *testing.T) {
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

	short := &forecast.Scan{Limit: forecast.Limit{Time: time.Millisecond}}
	_, err = cassandra.IndexByTime(ctx, c, short)
	require.ErrorIs(t, err, forecast.ErrTooSlow)
	done, total := short.Rows()
	t.Logf("estimated %d of %d edges", total, edges)
	require.InEpsilon(t, edges, total, 0.2)
	require.Less(t, done, int64(edges/2))

	made, err := cassandra.IndexByTime(ctx, c, &forecast.Scan{Limit: forecast.Limit{Time: time.Hour}})
	require.NoError(t, err)
	require.True(t, made, "the refused fill is not taken for complete")
}
