package near_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/pkg/store"
)

func TestUsePage_ReturnsExpiredRejectedAndAbsentCounts(t *testing.T) {
	c, err := near.New[store.Key](near.Config{Entries: 1000, Fresh: time.Hour}, func(a, b int) bool { return a < b })
	require.NoError(t, err)
	counters, items := []likes.Counter{likes.Likes, likes.Saves}, []likes.Item{{Type: 1, ID: 7}, {Type: 2, ID: 7}, {Type: 1, ID: 8}}
	key := func(at int) store.Key { return store.Key{Counter: counters[at/3], Item: items[at%3]} }
	for _, at := range []int{0, 2, 3, 4} {
		c.Offer(key(at), 10+at, time.Now())
	}
	c.Offer(key(1), 11, time.Now().Add(-2*time.Hour))

	got := make([]int, 6)
	missing, at := near.UsePage(c, counters, items, func(at int, _ store.Key, v *int) bool {
		got[at] = *v
		return at != 4
	})
	require.Equal(t, []int{10, 0, 12, 13, 14, 0}, got)
	require.Equal(t, []int{1, 4, 5}, at)
	require.Equal(t, []store.Key{key(1), key(4), key(5)}, missing)
}
