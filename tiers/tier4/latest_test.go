package tier4_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/progress/forecast"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/listing"
	"likectl/testcontainers/suites/tiertest"
)

func TestLikersByTimeAreListedBeforeAndAfterTheFill(t *testing.T) {
	t.Parallel()
	ctx, cfg := t.Context(), newConfig(t)
	cfg.Cassandra.Keyspace = "by_time_" + tiertest.NameOf(t) // the fill empties the table
	c, err := cfg.CassandraStore()
	require.NoError(t, err)
	_, err = cassandra.SchemaUp(ctx, c)
	require.NoError(t, err)
	filled := func() bool {
		filled, err := cassandra.FilledByTime(ctx, c)
		require.NoError(t, err)
		return filled
	}
	require.True(t, filled(), "a new keyspace")

	s, err := cassandra.Open(ctx, c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	edge := func(user likes.UserID, liked bool, clock likes.Clock, second int64) store.SlotEdge {
		return store.SlotEdge{
			Edge:     likes.Edge{Counter: likes.Likes, Item: post(1), User: user},
			Register: likes.Register{Liked: liked, Clock: clock, LikedAt: time.Unix(second, 0).UTC()},
		}
	}
	requirePages := func(want ...[]likes.UserID) {
		t.Helper()
		after := listing.Start()
		for _, users := range want {
			pages, err := s.LatestLikers(ctx, likes.Likes, []likes.Item{post(2), post(1)}, after, 2)
			require.NoError(t, err)
			require.Empty(t, pages[0])
			var got []likes.UserID
			for _, after = range pages[1] {
				got = append(got, after.Edge.User)
			}
			require.Equal(t, users, got)
		}
	}
	require.NoError(t, s.Put(ctx, []store.SlotEdge{
		edge(1, true, 1, 30), edge(2, true, 1, 10), edge(3, true, 1, 20), edge(4, true, 1, 40), edge(5, false, 1, 50), edge(8, true, 1, 70),
	}))
	require.NoError(t, s.Put(ctx, []store.SlotEdge{edge(8, false, store.Gone, 0)})) // its erasure has yet to reach user_likes

	// An earlier release wrote no rows, and left that of a like which it removed.
	session := openSession(t, cfg)
	require.NoError(t, session.Query("TRUNCATE item_latest").Exec())
	const leftover = "INSERT INTO item_latest (counter, item_type, item_id, stripe, liked_at, user_id) VALUES (1, 1, 1, 0, 50000000, 5)"
	require.NoError(t, session.Query(leftover).Exec())
	require.False(t, filled())
	requirePages([]likes.UserID{4, 1}, []likes.UserID{3, 2}, nil)

	require.NoError(t, cassandra.FillByTime(ctx, c, new(forecast.Scan)))
	require.True(t, filled())
	requirePages([]likes.UserID{4, 1}, []likes.UserID{3, 2}, nil)

	require.NoError(t, s.Put(ctx, []store.SlotEdge{
		edge(2, true, 2, 55), edge(2, true, 3, 60), edge(3, false, 2, 0), edge(3, true, 1, 20), edge(4, false, store.Gone, 0), edge(6, true, 1, 30),
	}))
	requirePages([]likes.UserID{2, 6}, []likes.UserID{1}, nil)

	require.NoError(t, cassandra.Truncate(ctx, c))
	require.True(t, filled(), "an emptied keyspace")

	snapshots := func() []string {
		found, err := cassandra.Inspect(ctx, c)
		require.NoError(t, err)
		return found.Snapshots
	}
	require.Empty(t, snapshots(), "erasures would not reach them")
	require.NoError(t, session.Query("TRUNCATE item_likes").Exec())
	require.Len(t, snapshots(), 1, "an operator's mistake")
}
