package tier5_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/postgres/globalcounts"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/redis/sketches"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/configtest"
)

func TestGlobalStores(t *testing.T) {
	sql, err := globalcounts.Open(t.Context(), containers.SharedPostgres(t).Database(t))
	require.NoError(t, err)
	cql := cassandra.OpenGlobal(cassandra.Config{
		Addrs: []string{containers.SharedCassandra(t).Addr()}, Keyspace: "global_" + tiertest.NameOf(t), Datacenter: "datacenter1", Replication: 1, Timeout: time.Minute,
	}, []string{"datacenter1", "datacenter1"})
	for name, s := range map[string]store.GlobalCounts{"postgres": sql, "cassandra": cql} {
		t.Run(name, func(t *testing.T) {
			defer func() { require.NoError(t, s.Close()) }()
			ctx, k, began := t.Context(), store.Key{Counter: likes.Likes, Item: post(math.MaxInt64)}, time.Now().Truncate(time.Second)
			count := func(region string, n int64) store.RegionCount {
				return store.RegionCount{Key: k, Region: region, N: n, Version: n, At: began.Add(time.Duration(n) * time.Second)}
			}
			same := func(got []store.RegionCount, err error, want ...store.RegionCount) {
				t.Helper()
				require.NoError(t, err)
				for i := range got {
					got[i].At = got[i].At.Local()
				}
				require.Equal(t, want, got)
			}
			require.NoError(t, s.SchemaUp(ctx))
			require.NoError(t, s.SchemaUp(ctx))
			for _, c := range []store.RegionCount{count("b", 1), count("b", 3), count("b", 2), count("b", 2), count("a", 7)} {
				require.NoError(t, s.Put(ctx, []store.RegionCount{c}))
				require.NoError(t, s.Record(ctx, []store.RegionCount{c}, time.Hour))
			}
			require.NoError(t, s.Put(ctx, nil))
			got, err := s.Get(ctx, k)
			same(got, err, count("a", 7), count("b", 3)) // a late writer does not win
			got, err = s.Versions(ctx, k, "b", 2)
			same(got, err, count("b", 3), count("b", 2))
			if name == "postgres" { // Cassandra expires them itself
				require.NoError(t, s.Record(ctx, []store.RegionCount{count("b", 3603)}, time.Hour))
				got, err = s.Versions(ctx, k, "b", 10)
				same(got, err, count("b", 3603), count("b", 3))
			}
		})
	}
}

func TestSketches(t *testing.T) {
	c := configtest.Redis(containers.SharedRedis(t).Addr())
	c.Timeout = time.Minute
	cache, err := redis.Open(t.Context(), c)
	require.NoError(t, err)
	defer func() { require.NoError(t, cache.Close()) }()
	s, k := sketches.New(cache.Client(), names), store.Key{Counter: likes.Likes, Item: post(1)}
	add := func(region, from, to int) {
		for ; from < to; from += 5000 {
			var users []likes.UserID
			for u := from; u < min(to, from+5000); u++ {
				users = append(users, likes.UserID(u+1))
			}
			require.NoError(t, s.Add(t.Context(), k, region, users))
		}
	}
	estimate := func(want int) int64 {
		t.Helper()
		_, merged, err := s.Estimate(t.Context(), k)
		require.NoError(t, err)
		require.InDelta(t, want, merged, 3*0.0081*float64(want))
		t.Logf("%d likers: about %d", want, merged)
		return merged
	}
	tiertest.Case(t, 66)
	done := 0
	for _, n := range []int{0, 1, 2, 10, 100, 1000, 40_960, 81_920, 100_000} {
		add(0, done, n)
		estimate(n)
		done = n
	}
	tiertest.Case(t, 64)
	alone := estimate(done)
	add(0, 0, 10_000)
	add(1, 0, 10_000)
	add(2, 0, 10_000)
	require.Equal(t, alone, estimate(done), "the same users, again and from other regions")
	tiertest.Case(t, 65)
	add(1, done-10_000, done+20_000)
	estimate(done + 20_000)

	tiertest.Case(t, 67)
	k.Item.ID++
	add(0, 0, 900) // Redis's sparse form holds about 1,700
	alone = estimate(900)
	add(1, 0, 900)
	require.Equal(t, alone, estimate(900))

	tiertest.Case(t, 101)
	k.Item.ID++
	add(0, 0, 10_000) // the dense form: 16 bytes of header, then registers of 6 bits
	const firstRegister, greatest = 16, 51
	key := fmt.Sprintf("hll:{%d:%d:%d}:%s", k.Counter, k.Item.Type, k.Item.ID, names[0])
	require.NoError(t, cache.Client().SetRange(t.Context(), key, firstRegister, string([]byte{greatest})).Err())
	add(0, 10_000, 100_000)
	estimate(100_000)
	register, err := cache.Client().GetRange(t.Context(), key, firstRegister, firstRegister).Bytes()
	require.NoError(t, err)
	require.EqualValues(t, greatest, register[0]&63)
}
