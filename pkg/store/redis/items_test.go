package redis_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/redis/substitute"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

func fourCounters(id int) (keys []store.CacheKey) {
	for _, c := range []likes.Counter{likes.Likes, likes.Saves, 138, 139} {
		keys = append(keys, store.CacheKey{Counter: c, Item: counter(id).Item})
	}
	return keys
}

func TestItemHash_CountersAreIndependentCells(t *testing.T) {
	run := func(t *testing.T, addrs []string) {
		s, ids := settled(t, config(addrs...)), []store.LeaseID{newMark(), newMark()}
		keys := append(fourCounters(1), counter(2), store.CacheKeyOf(store.KeyOf(counter(1)).Shard(1)))
		some := rapid.SliceOfNDistinct(rapid.SampledFrom(keys), 1, 3, rapid.ID)
		rapid.Check(t, func(t *rapid.T) {
			s.Drop(t.Context(), keys, make([]error, len(keys)))
			m := model{}
			t.Repeat(map[string]func(*rapid.T){
				"mark": func(t *rapid.T) {
					id, keys := rapid.SampledFrom(ids).Draw(t, "id"), some.Draw(t, "keys")
					s.mark(id, keys...)
					for _, k := range keys {
						m.at(k).marks[id] = true
					}
				},
				"put": func(t *rapid.T) {
					id, keys := rapid.SampledFrom(append(ids, store.LeaseID{})).Draw(t, "id"), some.Draw(t, "keys")
					v := value(rapid.SampledFrom([]int64{0, 9, 15, 16, 1 << 53, 1<<53 + 1}).Draw(t, "version"), rapid.Int64Range(-1, 20).Draw(t, "n"))
					s.put(id, v, keys...)
					for _, k := range keys {
						m.put(id, k, v)
					}
				},
				"": func(t *rapid.T) {
					got := s.get(keys...)
					for i, k := range keys {
						require.Equal(t, m.get(k), got[i], "%v", k)
					}
				},
			})
		})
	}
	t.Run("one", func(t *testing.T) { run(t, []string{containers.SharedRedis(t).Addr()}) })
	t.Run("cluster", func(t *testing.T) {
		longtest.Only(t, "stores")
		run(t, containers.SharedRedisCluster(t).Addrs())
	})
}

func TestItemHash_AnotherEpochOrHistoryEmptiesTheItem(t *testing.T) {
	embedded, err := substitute.Start(t.Context())
	require.NoError(t, err)
	t.Cleanup(embedded.Close)
	for _, addr := range []string{containers.SharedRedis(t).Addr(), embedded.Addr()} {
		s, keys := settled(t, config(addr)), fourCounters(1)
		old, next := store.CacheValue{Epoch: 15, Version: 9, N: 9}, store.CacheValue{Epoch: 16, Version: 1, N: 1}
		s.fill(old, keys...)
		require.Greater(t, s.Client().PTTL(t.Context(), s.Key(keys[0])).Val(), redis.MarkTTL)
		s.fill(next, keys[0])
		s.fill(old, keys...)
		require.Equal(t, []store.CacheEntry{{CacheValue: next, Present: true}, {}, {}, {}}, s.get(keys...))

		s.Mislabel("0123456789ab")
		s.fill(next, keys[1])
		require.Equal(t, make([]store.CacheEntry, 4), s.get(keys...))
		s.fill(next, keys[2])
		require.Equal(t, []store.CacheEntry{{}, {}, {CacheValue: next, Present: true}, {}}, s.get(keys...))
	}
}
