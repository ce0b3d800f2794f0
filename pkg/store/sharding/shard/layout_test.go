package shard_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
)

func TestOneItemsUsersAreSpreadEvenlyOverItsGroup(t *testing.T) {
	l, item := shard.Layout{Partitions: 64, Stripes: 16}, likes.Item{Type: 1, ID: 7}
	for _, step := range []likes.UserID{1, 16, 1000, 1 << 22} { // ids in a row, and with equal low bits
		users := map[int]int{}
		for n := range likes.UserID(16_000) {
			users[l.Partition(likes.Edge{Counter: likes.Likes, Item: item, User: (n + 1) * step})]++
		}
		require.Len(t, users, l.Stripes)
		for p, n := range users {
			require.Equal(t, l.Group(item), l.GroupOf(p))
			require.InDelta(t, 1000, n, 200)
		}
	}
	require.Equal(t, l.Group(item), l.Partition(likes.Edge{Counter: likes.Views, Item: item, User: 5}))
	require.Equal(t, shard.Partition(item, 64), shard.Layout{Partitions: 64}.Partition(likes.Edge{Counter: likes.Likes, Item: item, User: 5}))
}

// Stored edges are found by their stripe.
func TestStripesNeverChange(t *testing.T) {
	var got []int
	for _, user := range []likes.UserID{1, 2, 3, 1000, 1<<63 - 1} {
		got = append(got, shard.Stripe(user, 16))
	}
	require.Equal(t, []int{10, 13, 10, 13, 14}, got)
}

func TestBadLayoutsAreRefused(t *testing.T) {
	for _, l := range []shard.Layout{{Partitions: 8, Stripes: 16}, {Partitions: 8, Stripes: 3}, {Partitions: 256, Stripes: 128}, {Partitions: 8, Stripes: -1}, {Partitions: 512, Stripes: 1}, {Partitions: 512}} {
		require.ErrorIs(t, l.Check(), likes.ErrInvalid, "%+v", l)
	}
}

func TestOneItemsViewsAreSpreadEvenlyOverItsGroup(t *testing.T) {
	l, view := shard.Layout{Partitions: 4096, Stripes: 16}, likes.Edge{Counter: likes.Views, Item: likes.Item{Type: 1, ID: 7}}
	require.NoError(t, l.Check())
	views := map[int]int{}
	for n := range 16_000 {
		views[l.EventPartition(view.Item, likes.EventID{14: byte(n >> 8), 15: byte(n)})]++
	}
	for p, n := range views {
		require.InDelta(t, 1000, n, 200)
		require.True(t, l.Accepts(p, view))
		require.False(t, l.Accepts(p+1, view))
	}
}

func TestAlignedDatabasesShareNoPartition(t *testing.T) {
	home, err := shard.Aligned(4)
	require.NoError(t, err)
	for n, want := range []string{"0-255/4", "2-255/4", "1-255/4", "3-255/4"} {
		set, err := shard.ParseSet(want)
		require.NoError(t, err)
		require.Equal(t, home.Of(n), set)
		require.Equal(t, want, set.Short())
		for p := range 128 {
			require.Equal(t, int(home[p%4]) == n, shard.Layout{Partitions: 128, Stripes: 16}.Holds(&home, n, p))
		}
	}
	for _, text := range []string{"1/2", "0-9/0", "0-9/", "0-9/-1", "0-9/9223372036854775807"} {
		_, err := shard.ParseSet(text)
		require.ErrorIs(t, err, likes.ErrInvalid, text)
	}
}
