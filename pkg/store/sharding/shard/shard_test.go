package shard_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
)

// TestSlotNeverChanges: data lies by it.
func TestSlotNeverChanges(t *testing.T) {
	t.Parallel()
	for item, want := range map[likes.Item]int{
		{Type: 1, ID: 1}: 149, {Type: 1, ID: 2}: 103, {Type: 2, ID: 1}: 45, {Type: 1, ID: 9007199254740993}: 45, {Type: 32767, ID: 1<<63 - 1}: 225,
	} {
		require.Equal(t, want, shard.Slot(item), "%v", item)
	}
}

// TestSlotsAreEven with ids that follow each other, that are multiples of a power of
// two, and that have their difference in the high bits.
func TestSlotsAreEven(t *testing.T) {
	t.Parallel()
	const n = 256 * 400
	for name, id := range map[string]func(int64) int64{
		"sequence": func(i int64) int64 { return i + 1 }, "shifted 12": func(i int64) int64 { return (i + 1) << 12 }, "shifted 40": func(i int64) int64 { return (i + 1) << 40 },
	} {
		var slots [shard.Slots]int
		for i := range int64(n) {
			slots[shard.Slot(likes.Item{Type: 1, ID: likes.ItemID(id(i))})]++
		}
		for s, got := range slots {
			require.InDelta(t, 400, got, 120, "%s: slot %d", name, s)
		}
	}
}

func TestPartitions(t *testing.T) {
	t.Parallel()
	for _, n := range []int{-1, 0, 3, 100, 512} {
		require.ErrorIs(t, shard.CheckPartitions(n), likes.ErrInvalid, "%d", n)
	}
	for _, n := range []int{1, 2, 64, 256} {
		require.NoError(t, shard.CheckPartitions(n))
		item := likes.Item{Type: 1, ID: 77}
		require.Equal(t, shard.Slot(item)%n, shard.Partition(item, n))
	}
}

func TestMaps(t *testing.T) {
	t.Parallel()
	even, err := shard.Even(3)
	require.NoError(t, err)
	require.Equal(t, 3, even.Databases())
	parsed, err := shard.ParseMap([]string{"0-85", "86-170", "171-255"})
	require.NoError(t, err)
	require.Equal(t, even, parsed)
	swapped, err := shard.ParseMap([]string{"1, 3-255", "0,2"})
	require.NoError(t, err)
	require.Equal(t, uint8(1), swapped[2])
	require.True(t, swapped.Holds(1, 2, 64))
	require.False(t, swapped.Holds(1, 3, 64))
	for _, bad := range [][]string{nil, {""}, {"0-254"}, {"0-255", "7"}, {"0-256"}, {"5-3,0-255"}, {"0-x"}} {
		_, err := shard.ParseMap(bad)
		require.ErrorIs(t, err, likes.ErrInvalid, "%q", bad)
	}
	_, err = shard.Even(0)
	require.ErrorIs(t, err, likes.ErrInvalid)
}

func TestSets(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"0-63": "0-63", "20, 0-9": "0-9,20", "255": "255", "1,2,3,5": "1-3,5", "0-255": "0-255"} {
		set, err := shard.ParseSet(text)
		require.NoError(t, err)
		require.Equal(t, want, set.String())
	}
	for _, bad := range []string{"", "-1", "256", "9-3", "a", "1,,2"} {
		_, err := shard.ParseSet(bad)
		require.ErrorIs(t, err, likes.ErrInvalid, "%q", bad)
	}
	set, err := shard.ParseSet("64-65")
	require.NoError(t, err)
	require.Equal(t, 2, set.Len())
	require.True(t, set.In(0, 64))
	require.False(t, set.In(2, 64))
	even, err := shard.Even(2)
	require.NoError(t, err)
	moved := even.With(set, 1)
	of := moved.Of(1)
	require.Equal(t, "64-65,128-255", of.String())
	before := even.Of(1)
	require.Equal(t, "128-255", before.String(), "the map itself is as it was")
	var none shard.Set
	require.Empty(t, none.String())
	for _, id := range []likes.ItemID{1, 2, 77} {
		item := likes.Item{Type: 1, ID: id}
		require.Equal(t, shard.Slot(item) == 64 || shard.Slot(item) == 65, set.Has(item))
	}
}
