package sharedcache_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/store"
)

func TestRows_NameEachCellOnceAndAreCleanWithAllOfTheirs(t *testing.T) {
	t.Parallel()
	edge := func(id int, user likes.UserID) store.CacheKey {
		k := key(id)
		k.User = user
		return k
	}
	rows := []store.Dirty{
		{ID: 1, Keys: []store.CacheKey{edge(1, 7), edge(1, 8), edge(2, 7)}},
		{ID: 2, Keys: []store.CacheKey{key(3)}},
		{ID: 3, Keys: []store.CacheKey{edge(1, 8), edge(3, 7)}},
		{ID: 4, Keys: []store.CacheKey{edge(2, 9)}},
	}
	counters, edges := sharedcache.DirtyKeys(rows)
	require.Equal(t, []store.CacheKey{key(1), key(2), key(3)}, counters)
	require.Equal(t, []store.CacheKey{edge(1, 7), edge(1, 8), edge(2, 7), edge(3, 7), edge(2, 9)}, edges)
	for _, c := range []struct {
		failed []store.CacheKey
		clean  []int64
	}{
		{nil, []int64{1, 2, 3, 4}},
		{[]store.CacheKey{edge(1, 7)}, []int64{2, 3, 4}},
		{[]store.CacheKey{key(3)}, []int64{1, 4}},
		{[]store.CacheKey{edge(1, 8), edge(2, 9)}, []int64{2}},
		{[]store.CacheKey{key(1), key(2), key(3)}, nil},
	} {
		failed := map[store.CacheKey]bool{}
		for _, k := range c.failed {
			failed[k] = true
		}
		require.Equal(t, c.clean, sharedcache.Cleaned(rows, failed), "%v", c.failed)
	}
}
