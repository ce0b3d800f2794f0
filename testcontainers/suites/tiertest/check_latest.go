package tiertest

import (
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
)

func latestChecks() []check {
	return []check{
		{name: "LatestLikers lists each item's likers, newest first and the undated last", run: checkLatestLikers, local: true},
		{name: "LatestLikes lists a user's likes of one type or of all, newest first", run: checkLatestLikes, local: true},
	}
}

func (e *env) byTime() listing.ByTime {
	lists, ok := e.any().(listing.ByTime)
	require.True(e, ok, "every tier lists by time")
	return lists
}

// likeAt replays a like that began at the given time.
func (e *env) likeAt(g likes.Edge, at time.Time) {
	m := replay(likes.Set, g, past(100))
	m.LikedAt = at
	e.do(e.any(), m)
}

// newestFirst are times in the order of the lists. Two are equal, three are before 2020, and the last two are unknown.
func newestFirst() []time.Time {
	early := time.Date(2015, 1, 1, 0, 0, 0, 0, time.UTC)
	return []time.Time{
		past(3).Time(), past(2).Time(), past(2).Time(), past(1).Time(),
		early.Add(time.Hour), early.Add(time.Minute), early, likes.Undated(), likes.Undated(),
	}
}

func usersOf(page []likes.Member) []likes.UserID {
	users := make([]likes.UserID, len(page))
	for i, m := range page {
		users[i] = m.Edge.User
	}
	return users
}

func checkLatestLikers(e *env) {
	busy, quiet, empty := e.item(), e.item(), e.item()
	users := e.users(len(newestFirst()) + 2)
	slices.Reverse(users) // of equal times, the higher id comes first
	returning, leaving, dated := users[0], users[1], users[2:]
	for i, at := range newestFirst() {
		e.likeAt(edges(busy, dated[i])[0], at)
	}
	for _, g := range edges(busy, returning, leaving) {
		e.likeAt(g, past(0).Time())
		e.unlike(g)
	}
	e.like(edges(busy, returning)[0])
	e.like(edges(quiet, leaving)[0])
	e.like(likes.Edge{Counter: likes.Saves, Item: empty, User: leaving})
	e.settle()

	want := slices.Concat([]likes.UserID{returning}, dated)
	for limit := 1; limit <= len(want)+1; limit++ {
		pages, err := listing.LatestLikers(e.Context(), e.byTime(), likes.Likes, []likes.Item{quiet, busy, empty}, listing.Start(), limit)
		require.NoError(e, err)
		require.Equal(e, []likes.UserID{leaving}, usersOf(pages[0]))
		require.Empty(e, pages[2])

		all := pages[1]
		for page := all; len(page) == limit; all = append(all, page...) {
			require.LessOrEqual(e, len(all), len(want))
			pages, err = listing.LatestLikers(e.Context(), e.byTime(), likes.Likes, []likes.Item{busy}, all[len(all)-1], limit)
			require.NoError(e, err)
			page = pages[0]
		}
		require.Equal(e, want, usersOf(all), "limit %d", limit)
	}
}

func checkLatestLikes(e *env) {
	user := e.user()
	var all []likes.Item
	for i := range newestFirst() {
		all = append(all, likes.Item{Type: likes.ItemType(1 + i/3), ID: e.item().ID})
	}
	slices.Reverse(all) // of equal times, the higher type and id come first
	for i, at := range newestFirst() {
		e.likeAt(edges(all[i], user)[0], at)
	}
	withdrawn := edges(e.item(), user)[0]
	e.like(withdrawn)
	e.unlike(withdrawn)
	e.like(likes.Edge{Counter: likes.Saves, Item: e.item(), User: user})
	e.settle()

	for of := range likes.ItemType(5) {
		want := slices.DeleteFunc(slices.Clone(all), func(item likes.Item) bool { return of != 0 && item.Type != of })
		for _, limit := range []int{1, 2, 5, likes.MaxPage} {
			got := []likes.Item{}
			for after, more := listing.Start(), true; more; {
				require.LessOrEqual(e, len(got), len(want))
				page, err := listing.LatestLikes(e.Context(), e.byTime(), likes.Likes, user, of, after, limit)
				require.NoError(e, err)
				for _, after = range page {
					got = append(got, after.Edge.Item)
				}
				more = len(page) == limit
			}
			require.Equal(e, want, got, "type %d, limit %d", of, limit)
		}
	}
}
