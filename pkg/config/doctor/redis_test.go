package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

func TestRedisIsLookedAtFromTier2On(t *testing.T) {
	cfg := embedded(t)
	server := containers.StartRedis(t, "--maxmemory", "50mb", "--maxmemory-policy", "allkeys-lru")
	cfg.Redis.Addrs = []string{server.Addr()}
	require.NotContains(t, states(t, Run(t.Context(), cfg, 1)), "redis", "tier 1 has none")
	cfg.Tier = 2
	require.Equal(t, map[string]State{"redis": Warn}, worse(t, Run(t.Context(), cfg, 1)), "no replica")
	require.Equal(t, OK, states(t, Run(t.Context(), cfg, 1))["redis "+server.Addr()])

	client := redis.NewClient(&redis.Options{Addr: server.Addr()})
	defer func() { require.NoError(t, client.Close()) }()
	require.NoError(t, client.ConfigSet(t.Context(), "maxmemory-policy", "noeviction").Err())
	require.Equal(t, Warn, worse(t, Run(t.Context(), cfg, 1))["redis "+server.Addr()])
	require.NoError(t, client.ConfigSet(t.Context(), "maxmemory", "0").Err())
	require.Equal(t, Warn, worse(t, Run(t.Context(), cfg, 1))["redis "+server.Addr()])

	tier4, report := cfg, new(Report)
	tier4.Tier, tier4.Redis.Timeout = 4, time.Minute
	report.redis(t.Context(), tier4)
	require.NotContains(t, fmt.Sprint(report.Findings), "redis filters")
	require.NoError(t, client.Do(t.Context(), "acl", "setuser", "old", "on", ">secret", "~*", "+hget", "+hgetall", "+hset", "+hdel", "+del", "+unlink",
		"+pexpire", "+get", "+set", "+eval", "+evalsha", "+script|load", "+info", "+time", "+ping", "+cluster|slots", "+cluster|info",
		"+client|setname", "+client|tracking", "+config|get").Err())
	tier4.Redis.Username, tier4.Redis.Password = "old", "secret"
	report.redis(t.Context(), tier4)
	require.Contains(t, fmt.Sprint(report.Findings), "add +strlen +getrange +setrange +rename +expire to the user's ACL")

	cfg.Redis.Addrs = []string{"127.0.0.1:1"}
	require.Equal(t, map[string]State{"redis": Warn}, worse(t, Run(t.Context(), cfg, 1)), "away is no failure")
	require.NoError(t, client.ConfigSet(t.Context(), "requirepass", "right").Err())
	cfg.Redis.Addrs, cfg.Redis.Password = []string{server.Addr()}, "mistaken"
	r := Run(t.Context(), cfg, 1)
	require.Equal(t, Fail, worse(t, r)["redis"])
	for _, f := range r.Findings {
		require.NotContains(t, f.Found, "mistaken")
	}
}

// TestARedisClusterThatNobodyHasCreated answers, and can keep nothing.
func TestARedisClusterThatNobodyHasCreated(t *testing.T) {
	cfg := embedded(t)
	cfg.Tier = 3
	cfg.Redis.Addrs = []string{containers.StartRedis(t, "--cluster-enabled", "yes").Addr()}
	r := Run(t.Context(), cfg, 1)
	require.Equal(t, Warn, worse(t, r)["redis"])
	last := r.Findings[len(r.Findings)-1]
	require.Contains(t, last.Found, "was not created yet")
	require.Contains(t, last.Means, "a little later than the log", "at tier 3 they are not exact")
}

func TestARedisClusterIsLookedAtNodeByNode(t *testing.T) {
	cfg := embedded(t)
	cfg.Tier = 2
	cfg.Redis.Addrs = containers.SharedRedisCluster(t).Addrs()
	r := Run(t.Context(), cfg, 1)
	all := states(t, r)
	require.Equal(t, OK, all["redis"])
	nodes := 0
	for check := range all {
		if strings.HasPrefix(check, "redis 127.0.0.1:") {
			nodes++
		}
	}
	require.Equal(t, 3, nodes)
}

func TestAClusterThatOneMasterWouldStop(t *testing.T) {
	cluster := containers.StartRedisCluster(t, "--cluster-require-full-coverage", "yes")
	cfg := embedded(t)
	cfg.Tier = 2
	cfg.Redis.Addrs = cluster.Addrs()
	cfg.Redis.Timeout = time.Second
	require.Equal(t, Warn, states(t, Run(t.Context(), cfg, 1))["redis cluster-require-full-coverage"])
}
