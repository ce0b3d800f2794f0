package server

import (
	"context"
	"fmt"
	"maps"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
)

// serveBehind starts an API instance that reaches real backends through the network, and an aggregator that does not.
func serveBehind(t *testing.T, network *containers.Network, tier int) *Server {
	pg, redis, name := containers.SharedPostgres(t), containers.StartRedis(t), tiertest.NameOf(t)
	dsn := pg.MigratedDatabase(t, "text_ids", postgres.SchemaUp)
	settings := func(role string, via func(backend, addr string) string) map[string]any {
		data := t.TempDir()
		require.NoError(t, os.WriteFile(datadir.SecretIn(data), []byte(strings.Repeat("s", 32)), 0o600))
		s := map[string]any{
			"tier": tier, "roles": []string{role}, "data": data, "limits.enabled": true, "visibility.cache": "1s", "near.fresh": "1s", "changes.enabled": true,
			"limits.like": []map[string]any{{"limit": 3, "window": "1h"}}, "redis.applied_ttl": "1m",
			"postgres.dsn": strings.Replace(dsn, pg.Addr(), via("postgres", pg.Addr()), 1), "redis.addrs": via("redis", redis.Addr()),
			"kafka.topic": "likes-" + name, "kafka.dead_letter_topic": "dead-" + name, "kafka.replication": 1, "kafka.min_isr": 1,
			"cassandra.keyspace": "likes_" + name, "cassandra.replication": 1,
		}
		if tier >= 3 {
			s["kafka.addrs"] = via("kafka", containers.SharedKafka(t).Addr())
		}
		if tier >= 4 {
			s["cassandra.addrs"] = via("cassandra", containers.SharedCassandra(t).Addr())
		}
		if tier == 5 {
			s["regions"] = []map[string]any{{
				"name": "home", "postgres": []any{s["postgres.dsn"]}, "redis": []any{s["redis.addrs"]}, "kafka": []any{s["kafka.addrs"]},
				"cassandra": []any{s["cassandra.addrs"]}, "keyspace": s["cassandra.keyspace"],
			}}
			maps.DeleteFunc(s, func(key string, _ any) bool { return strings.HasSuffix(key, ".addrs") })
			s["postgres.dsn"] = ""
		}
		return s
	}
	direct := settings(config.RoleAggregator, func(_, addr string) string { return addr })
	if tier >= 4 {
		cfg, err := config.Load("", direct)
		require.NoError(t, err)
		keyspace, err := cfg.CassandraStore()
		require.NoError(t, err)
		_, err = cassandra.SchemaUp(t.Context(), keyspace)
		require.NoError(t, err)
	}
	if tier >= 3 {
		serveText(t, strconv.Itoa(tier), direct)
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context())) // the instance needs its backends while it ends
	t.Cleanup(stop)
	return serveText(t, strconv.Itoa(tier), settings(config.RoleAPI, func(backend, addr string) string {
		routed, err := network.Route(ctx, backend, addr)
		require.NoError(t, err)
		return routed
	}))[0]
}

func TestAFirstLikeTakesThreeRoundTrips(t *testing.T) {
	for tier := 2; tier <= 5; tier++ {
		t.Run(strconv.Itoa(tier), func(t *testing.T) {
			t.Parallel()
			network := &containers.Network{Delay: 5 * time.Millisecond}
			backend := caller{t, serveBehind(t, network, tier), "backend"}
			backend.write("PUT", "/v1/items", post("draft", `"owner_id":"author","visibility":"private"`))
			backend.write("PUT", "/v1/items", post("news", `"owner_id":"author"`))
			backend.write("PUT", "/v1/blocks", `{"blocker_id":"author","blocked_id":"troll"}`)
			like := func(user caller, item, want string) map[string]int {
				return network.Trips(func() { require.Contains(t, user.call("POST", "/v1/like", post(item)), want) })
			}

			want := map[string]int{containers.AllBackends: 3, "postgres": 1, "redis": 2}
			if tier >= 3 {
				want["kafka"] = 1
			}
			var user caller
			var got map[string]int
			// Background work only adds trips, so one like without them shows the number.
			for n, deadline := 0, time.Now().Add(time.Minute); !maps.Equal(want, got); n++ {
				require.True(t, time.Now().Before(deadline), "round trips: %v, want %v", got, want)
				user = backend.as(fmt.Sprint("user", n))
				for range 2 { // stores the user's id, and then caches the visibility
					user.write("POST", "/v1/save", post("news"))
				}
				got = like(user, "news", `{"status":`)
			}

			user.until(`"news"`, "GET", "/v1/me/likes", "")
			require.Equal(t, tier >= 4, like(user, "news", "already_liked")["cassandra"] > 0, "a repeat reads its edge")
			like(user, "draft", "404 {")
			like(user, "unknown", "429 {")
			require.GreaterOrEqual(t, backend.key(ids.Items, "unknown"), int64(ids.FirstHandle), "a refused like stores no id")
			require.Eventually(t, func() bool { return like(user, "news", "429 {")["postgres"] == 0 }, time.Minute, time.Millisecond, "a refusal is remembered")
			require.Zero(t, backend.s.assembly().Stores.Spool.Len())

			requireFewTripsForViews(t, backend, network)

			recent := fmt.Sprintf("r:e:1:1:%d:%d", backend.key(ids.Items, "news"), backend.key(ids.Users, user.user))
			require.Eventually(t, func() bool {
				ttl := backend.s.assembly().Stores.Cache.Client().TTL(t.Context(), recent).Val()
				backend.call("POST", "/v1/like", post("news", `"user_id":"`+user.user+`"`))
				return tier == 2 || ttl > 30*time.Second && ttl <= time.Minute
			}, time.Minute, 300*time.Millisecond, "redis.applied_ttl")
		})
	}
}

// requireFewTripsForViews requires that ten views in one request take no more round trips than a like.
func requireFewTripsForViews(t *testing.T, backend caller, network *containers.Network) {
	items := make([]string, 10)
	for i := range items {
		items[i] = post(fmt.Sprint("story", i))
	}
	batch := `{"items":[` + strings.Join(items, ",") + `]}`
	var got map[string]int
	few := func() bool { return got[containers.AllBackends] <= 3 && got["postgres"] == 1 && got["cassandra"] == 0 }
	for n, deadline := 0, time.Now().Add(time.Minute); !few(); n++ {
		require.True(t, time.Now().Before(deadline), "round trips of ten views: %v", got)
		reader := backend.as(fmt.Sprint("reader", n))
		reader.write("POST", "/v1/views", batch) // stores the ids, and caches the visibility
		got = network.Trips(func() { require.NotContains(t, reader.call("POST", "/v1/views", batch), "error") })
	}
	t.Log("round trips of ten views:", got)
}
