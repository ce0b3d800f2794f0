package tier2_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

// Case 49: an undersized Redis runs under load with each eviction policy. No policy loses data, since Redis holds no
// unique data. doctor warns of noeviction, which makes a full cache useless.
func TestRedisIsTooSmall_CountsAreThoseOfTheStore(t *testing.T) {
	const items = 12_000
	cache := containers.StartRedis(t)
	f := fleet{
		dsn: containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp), addrs: []string{cache.Addr()}, prefix: tiertest.NameOf(t) + ":", dir: t.TempDir(),
	}
	tiertest.Case(t, 49)
	all := []*process{f.start(t, 0), f.start(t, 1)}
	for _, p := range all {
		t.Cleanup(func() { require.NoError(t, p.close(context.Background())) })
	}
	r := driver.NewClient(&driver.Options{Addr: cache.Addr()})
	t.Cleanup(func() { require.NoError(t, r.Close()) })

	want := make([]int64, items)
	like := func(u likes.UserID, every int) {
		t.Helper()
		var ms []likes.Mutation
		for i := 0; i < items; i += every {
			ms = append(ms, likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(i + 1)}, User: u}})
			want[i]++
		}
		n := 0
		for page := range slices.Chunk(ms, likes.MaxApply) {
			n++
			for _, res := range all[n%len(all)].Apply(t.Context(), page) {
				require.NoError(t, res.Err)
			}
		}
	}
	look := func() {
		t.Helper()
		require.NoError(t, settle(t.Context(), all))
		for _, p := range all {
			for from := 0; from < items; from += likes.MaxRead {
				page := make([]likes.Item, 0, likes.MaxRead)
				for i := from; i < min(items, from+likes.MaxRead); i++ {
					page = append(page, likes.Item{Type: 1, ID: likes.ItemID(i + 1)})
				}
				counts, err := tiertest.ReadCounts(t.Context(), p, likes.Likes, page...)
				require.NoError(t, err)
				for n, c := range counts {
					require.Equal(t, want[from+n], c.N, "item %d", from+n+1)
				}
			}
		}
	}
	like(1, 1)
	for n, policy := range []string{
		"noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
	}[:longtest.Pick(2, 8)] {
		t.Run(policy, func(t *testing.T) {
			require.NoError(t, r.ConfigSet(t.Context(), "maxmemory", "0").Err())
			require.NoError(t, r.FlushAll(t.Context()).Err())
			found, err := all[0].cells.Inspect(t.Context())
			require.NoError(t, err)
			before := found.Nodes[0]
			require.NoError(t, r.ConfigSet(t.Context(), "maxmemory", fmt.Sprint(before.Memory+1<<20)).Err())
			require.NoError(t, r.ConfigSet(t.Context(), "maxmemory-policy", policy).Err())
			look()
			like(likes.UserID(n+2), 10)
			look()
			found, err = all[0].cells.Inspect(t.Context())
			require.NoError(t, err)
			require.Equal(t, policy, found.Nodes[0].Policy)
			if policy == "noeviction" {
				stats, err := r.Info(t.Context(), "errorstats").Result()
				require.NoError(t, err)
				require.Contains(t, stats, "errorstat_OOM", "it was large enough, which shows nothing")
			} else {
				require.Greater(t, found.Nodes[0].Evicted, before.Evicted, "it was large enough, which shows nothing")
			}
			t.Logf("%s: %d keys evicted", policy, found.Nodes[0].Evicted-before.Evicted)
		})
	}
}
