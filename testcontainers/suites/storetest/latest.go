package storetest

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
)

// testLatest compares both lists by time with a model. Many likes have the same time.
func testLatest(t *testing.T, s Store) {
	const users, items = 9, 40
	var ws []store.Write
	var model []likes.Member
	for n := range int64(users * items) {
		w := set(1+n%users, 1+n/users, 1+n*7%13)
		w.Edge.Item.Type = likes.ItemType(1 + n/users%3)
		w.Liked = n%5 != 0
		ws = append(ws, w)
		if w.Liked {
			model = append(model, likes.Member{Edge: w.Edge, LikedAt: w.LikedAt})
		}
	}
	issue(t, s, ws...)
	slices.SortFunc(model, listing.Newest)
	those := func(in func(likes.Edge) bool) []likes.Member {
		return slices.DeleteFunc(slices.Clone(model), func(m likes.Member) bool { return !in(m.Edge) })
	}

	var all []likes.Item
	for _, m := range those(func(e likes.Edge) bool { return e.User == 1 }) {
		all = append(all, m.Edge.Item)
	}
	pages, err := s.LatestLikers(t.Context(), likes.Likes, all, listing.Start(), 3)
	require.NoError(t, err)
	for i, item := range all {
		want := those(func(e likes.Edge) bool { return e.Item == item })
		require.Equal(t, want[:3], pages[i])
		rest, err := s.LatestLikers(t.Context(), likes.Likes, all[i:i+1], want[2], users)
		require.NoError(t, err)
		require.Equal(t, want[3:], rest[0])
	}

	for _, of := range []likes.ItemType{0, 2} {
		var got []likes.Member
		for after, more := listing.Start(), true; more && len(got) <= items; {
			page, err := s.LatestLikes(t.Context(), likes.Likes, 1, of, after, 4)
			require.NoError(t, err)
			got = append(got, page...)
			after, more = got[len(got)-1], len(page) == 4
		}
		require.Equal(t, those(func(e likes.Edge) bool { return e.User == 1 && (of == 0 || e.Item.Type == of) }), got)
	}
}
