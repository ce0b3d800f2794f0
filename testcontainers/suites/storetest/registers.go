package storetest

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// RunRegisters tests an empty store against [store.Registers].
func RunRegisters(t *testing.T, s store.Registers) {
	require.NoError(t, s.Ping(t.Context()))
	model := fillRegisters(t, s)
	t.Run("the newest write wins in any order, and of equal clocks the unlike", func(t *testing.T) {
		for _, want := range model {
			got := make([]likes.Register, 2)
			require.NoError(t, s.Get(t.Context(), []likes.Edge{edge(999, 1), want.Edge}, got))
			require.Equal(t, []likes.Register{{}, want.Register}, got)
			require.NoError(t, s.GetOfUser(t.Context(), likes.Likes, want.User, []likes.Item{want.Item, item(999)}, got))
			require.Equal(t, []likes.Register{want.Register, {}}, got)
		}
	})
	t.Run("pages have every register once, in order", func(t *testing.T) {
		for _, limit := range []int{1, 7, 1000} {
			require.Equal(t, only(model, func(e likes.Edge) bool { return e.Item == item(1) }), allByItem(t, s, limit))
			want := only(model, func(e likes.Edge) bool { return e.User == 1 })
			slices.SortFunc(want, func(a, b store.SlotEdge) int {
				return store.CompareLiked(likes.Member{Edge: a.Edge}, likes.Member{Edge: b.Edge})
			})
			require.Equal(t, want, allByUser(t, s, limit))
		}
	})
	t.Run("scans meet everything", func(t *testing.T) { testScans(t, s, model) })
	t.Run("what is deleted is gone from each copy in turn", func(t *testing.T) {
		ctx, mine := t.Context(), allByUser(t, s, 100)
		require.NoError(t, s.Put(ctx, []store.SlotEdge{{Edge: edge(1, 1), Register: likes.Register{Clock: store.Gone}}}))
		require.NoError(t, s.Put(ctx, only(model, func(e likes.Edge) bool { return e == edge(1, 1) })), "a late write")
		require.Equal(t, only(model, func(e likes.Edge) bool { return e.Item == item(1) && e.User != 1 }), allByItem(t, s, 100))
		require.Equal(t, mine, allByUser(t, s, 100))
		half := len(mine) * 3 / 4 // within the second item type
		require.NoError(t, s.DropUser(ctx, likes.Likes, 1, mine[half].Item, clockAt(2)))
		require.Equal(t, mine[half+1:], allByUser(t, s, 100))
		require.NoError(t, s.DropUser(ctx, likes.Likes, 1, likes.Item{}, clockAt(2)))
		require.Empty(t, allByUser(t, s, 100))
	})
}

// fillRegisters writes 200 users of one item and 20 items of one user, each several times with few
// clocks, and returns what must be there, in key order.
func fillRegisters(t *testing.T, s store.Registers) (model []store.SlotEdge) {
	random := rand.New(rand.NewPCG(1, 2))
	var writes []store.SlotEdge
	for n := range int64(220) {
		want := store.SlotEdge{Edge: edge(n+1, 1)}
		if n >= 200 {
			want.Edge = edge(1, n)
			want.Item.Type += likes.ItemType(n % 2)
		}
		for range 3 {
			// An unlike's time is the earlier one, so that a store which compares whole values fails.
			liked, micros := random.IntN(2) == 0, 1+random.Int64N(2)
			w := likes.Register{Liked: liked, Clock: clockAt(micros), LikedAt: at(micros + number(liked))}
			want.Register, _ = want.Replay(w.Liked, w.Clock, w.LikedAt)
			writes = append(writes, store.SlotEdge{Edge: want.Edge, Register: w})
		}
		model = append(model, want)
	}
	random.Shuffle(len(writes), func(i, j int) { writes[i], writes[j] = writes[j], writes[i] })
	for some := range slices.Chunk(writes, 100) {
		require.NoError(t, s.Put(t.Context(), some))
	}
	slices.SortFunc(model, inKeyOrder)
	return model
}

func inKeyOrder(a, b store.SlotEdge) int { return a.Compare(b.Edge) }

func only(all []store.SlotEdge, keep func(likes.Edge) bool) []store.SlotEdge {
	return slices.DeleteFunc(slices.Clone(all), func(e store.SlotEdge) bool { return !keep(e.Edge) })
}

func allByItem(t *testing.T, s store.Registers, limit int) (all []store.SlotEdge) {
	for after := likes.UserID(0); ; after = all[len(all)-1].User {
		page, more, err := s.ByItem(t.Context(), likeCount(1), after, limit)
		require.NoError(t, err)
		require.LessOrEqual(t, len(page), limit)
		if all = append(all, page...); !more {
			return all
		}
		require.NotEmpty(t, page)
	}
}

func allByUser(t *testing.T, s store.Registers, limit int) (all []store.SlotEdge) {
	for after := (likes.Item{}); ; after = all[len(all)-1].Item {
		page, err := s.ByUser(t.Context(), likes.Likes, 1, after, limit)
		require.NoError(t, err)
		if all = append(all, page...); len(page) != limit {
			return all
		}
	}
}

func testScans(t *testing.T, s store.Registers, model []store.SlotEdge) {
	var all []store.SlotEdge
	for cursor := []byte(nil); all == nil || cursor != nil; {
		page, next, err := s.Scan(t.Context(), cursor, 50)
		require.NoError(t, err)
		require.NotEmpty(t, append(all, page...))
		all, cursor = append(all, page...), next
	}
	slices.SortFunc(all, inKeyOrder)
	require.Equal(t, model, all)

	items := map[store.Key]bool{}
	for after, more := (store.Key{}), true; more; {
		page, err := s.ScanItems(t.Context(), after, 4)
		require.NoError(t, err)
		for _, after = range page {
			whole, _ := after.Whole()
			items[whole] = true
		}
		more = len(page) == 4
	}
	require.Len(t, items, 21)
}
