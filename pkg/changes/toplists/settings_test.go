package toplists_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/changes/toplists"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/feedtest"
)

func TestTheListsFollowAChangeOfStartingTotals(t *testing.T) {
	feedtest.Each(t, func(t *testing.T, r feedtest.Rig) {
		earlier := likes.ConfiguredCounter(10, true)
		r.Replay(feedtest.Write(likes.Set, 1, 1, time.Now()))
		_, err := r.DB.SetStartingTotals(t.Context(), []store.StartingTotal{{Key: store.Key{Counter: earlier, Item: likes.Item{Type: 1, ID: 2}}, N: 500}})
		require.NoError(t, err)
		lists, both := start(r), []toplists.Item{{ID: 2, Count: 500}, {ID: 1, Count: 1}}
		for _, r.Feed.StartingTotals = range []map[likes.Counter]likes.Counter{nil, {likes.Likes: earlier}, nil} {
			stop := r.Go(lists.Run)
			requireList(t, lists, toplists.Query{Board: posts, Window: toplists.AllTime}, both[1-len(r.Feed.StartingTotals):])
			stop()
		}
	})
}
