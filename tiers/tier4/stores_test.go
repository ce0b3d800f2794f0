package tier4_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/redis"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/configtest"
)

// The tests of the stores are here, where their servers are running anyway.

func TestStores(t *testing.T) {
	t.Parallel()
	p := &process{}
	p.openStores(t, newConfig(t))
	defer func() { require.NoError(t, p.close(t.Context())) }()
	t.Run("Cassandra", func(t *testing.T) { storetest.RunRegisters(t, p.stores.Registers) })
	t.Run("Postgres", func(t *testing.T) { storetest.RunCounts(t, p.stores.Databases[0]) })
}

// Items share statements, which also find rows that were not asked for.
func TestEdgesOfManyItemsAreKeptApart(t *testing.T) {
	t.Parallel()
	p := &process{}
	p.openStores(t, newConfig(t))
	defer func() { require.NoError(t, p.close(t.Context())) }()
	var stored []store.SlotEdge
	var asked []likes.Edge
	var want []likes.Register
	for n := range int64(2 * 2 * 25 * 20) {
		item := likes.Item{Type: []likes.ItemType{1, 2}[n/2%2], ID: likes.ItemID(1 + n/4%25)}
		r := store.SlotEdge{Edge: likes.Edge{Counter: []likes.Counter{likes.Likes, likes.Saves}[n%2], Item: item, User: likes.UserID(1 + n/100)}}
		if n%3 > 0 {
			r.Register = likes.Register{Liked: n%5 > 0, Clock: likes.Clock(n), LikedAt: time.Unix(n, 0).UTC()}
			stored = append(stored, r)
		}
		if n%7 > 2 {
			asked, want = append(asked, r.Edge), append(want, r.Register)
		}
	}
	require.NoError(t, p.stores.Registers.Put(t.Context(), stored))
	got := make([]likes.Register, len(asked))
	require.NoError(t, p.stores.Registers.Get(t.Context(), asked, got))
	require.Equal(t, want, got)
}

// doctor fails for each keyspace that a server rejects, and both name the cause.
func TestAKeyspaceThatCannotBeUsedIsRefused(t *testing.T) {
	t.Parallel()
	good := newConfig(t)
	for cause, spoil := range map[string]func(*config.Cassandra){
		"run `likectl schema up`":  func(c *config.Cassandra) { c.Keyspace = "misspelt" },
		"set cassandra.datacenter": func(c *config.Cassandra) { c.Datacenter = "elsewhere" },
	} {
		cfg := config.Default()
		cfg.Tier, cfg.Data, cfg.Cassandra = 4, t.TempDir(), good.Cassandra
		spoil(&cfg.Cassandra)
		c, err := cfg.CassandraStore()
		require.NoError(t, err)
		_, err = cassandra.Open(t.Context(), c)
		require.ErrorIs(t, err, likes.ErrInvalid)
		require.ErrorContains(t, err, cause)
		require.Contains(t, findings(t, cfg)["cassandra"], "FAIL "+err.Error())
	}
	found := findings(t, good)
	require.Contains(t, found["cassandra replication"], "WARN 1 replicas")
	require.Contains(t, found["cassandra commit log"], "OK commitlog_sync is batch")

	c, err := good.CassandraStore()
	require.NoError(t, err)
	periodic, err := cassandra.Inspect(t.Context(), c)
	require.NoError(t, err)
	require.Equal(t, 64, periodic.ConcurrentWrites)
	periodic.CommitLog = "periodic"
	require.ErrorContains(t, periodic.Refusal(c), "cassandra.allow_unsafe")
	c.Keyspace, c.Replication = "too_many", 3
	_, err = cassandra.SchemaUp(t.Context(), c)
	require.ErrorContains(t, err, "has 1 nodes; nothing was changed")
}

// findings returns what doctor says of Cassandra, by check.
func findings(t *testing.T, of config.Config) map[string]string {
	cfg := config.Default()
	cfg.Tier, cfg.Data, cfg.Cassandra = 4, of.Data, of.Cassandra
	all := map[string]string{}
	for _, f := range doctor.Run(t.Context(), cfg, 1).Findings {
		all[f.Check] = string(f.State) + " " + f.Found
	}
	return all
}

// A hot counter's shards are spread over the masters of a Redis Cluster as evenly as can be.
func TestShardsAreSpreadOverTheMasters(t *testing.T) {
	t.Parallel()
	r := configtest.Redis(containers.SharedRedisCluster(t).Addrs()...)
	r.Prefix, r.Timeout = tiertest.NameOf(t)+":", patience
	cache, err := redis.Open(t.Context(), r)
	require.NoError(t, err)
	defer func() { require.NoError(t, cache.Close()) }()
	for id := range likes.ItemID(20) {
		keys := make([]store.CacheKey, 16)
		for stripe := range keys {
			k := store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: id + 1}}.Shard(stripe)
			keys[stripe] = store.CacheKey{Counter: k.Counter, Item: k.Item}
		}
		errs := make([]error, len(keys))
		cache.TakeLeases(t.Context(), store.LeaseID{1}, keys, errs)
		require.NoError(t, errors.Join(errs...))
		cluster, ok := cache.Client().(*driver.ClusterClient)
		require.True(t, ok)
		require.NoError(t, cluster.ForEachMaster(t.Context(), func(ctx context.Context, master *driver.Client) error {
			here, err := master.Keys(ctx, fmt.Sprintf("%s*:1:%d", r.Prefix, id+1)).Result()
			if err == nil && len(here) != 5 && len(here) != 6 {
				err = fmt.Errorf("one of three masters has %d of 16 shards of item %d", len(here), id+1)
			}
			return err
		}))
	}
}
