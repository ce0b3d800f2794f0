package postgres_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

// The users have fewer edges than a page has items, as many, and more.
func TestMixedRegisters_EqualsAReadForEachUser(t *testing.T) {
	t.Parallel()
	r, pick := newRaw(t, containers.SharedPostgres(t)), rand.New(rand.NewPCG(1, 1))
	counters, sizes := []likes.Counter{likes.Likes, likes.Saves}, []int{1, 2, 19, 20, 21, 150}
	for _, user := range sizes {
		var ws []store.Write
		for id := range user {
			w := like(int64(user), int64(1+id))
			w.Liked, w.Edge.Item.Type = pick.IntN(4) > 0, likes.ItemType(1+id%5/4)
			ws = append(ws, w)
		}
		slices.SortFunc(ws, func(a, b store.Write) int { return a.Edge.Compare(b.Edge) })
		save := like(int64(user), 3)
		save.Edge.Counter = likes.Saves
		require.NoError(t, commit(t.Context(), r, append(ws, save)...))
	}
	var edges []likes.Edge
	var want []likes.Register
	for _, size := range sizes {
		items := make([]likes.Item, size)
		for i := range items {
			items[i] = likes.Item{Type: likes.ItemType(1 + i/120), ID: likes.ItemID(1 + pick.IntN(25))} // with repeats
		}
		for _, user := range sizes {
			page := store.PageEdges(counters, likes.UserID(user), items)
			edges = append(edges, page...)
			for _, c := range counters {
				rows := make([]likes.Register, size)
				require.NoError(t, r.Registers(t.Context(), c, likes.UserID(user), items, rows))
				want = append(want, rows...)
			}
		}
	}
	got := make([]likes.Register, len(edges))
	require.NotEqual(t, want, got)
	require.NoError(t, r.MixedRegisters(t.Context(), edges, got))
	require.Equal(t, want, got)
}
