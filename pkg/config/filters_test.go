package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheFiltersMayHaveTheirOwnRedis(t *testing.T) {
	const redis = "redis: {addrs: ['a:1'], password: shared, sentinel: {master: m}, filter_addrs: ['b:1']}\n"
	for yaml, want := range map[string]bool{"tier: 4": true, "tier: 3": false, "tier: 4\nfilter: {enabled: false}": false} {
		cfg, err := Load(write(t, redis+yaml), nil)
		require.NoError(t, err, yaml)
		c, separate := cfg.FilterRedis()
		require.Equal(t, want, separate, yaml)
		require.Equal(t, []string{"b:1", "shared", ""}, append(c.Addrs, c.Password, c.SentinelMaster))
	}
	region := func(name, more string) string {
		return "  - {name: " + name + ", postgres: ['postgres://" + name + "/d'], keyspace: " + name + ", cassandra: ['c:1'], " +
			"redis: ['" + name + ":1'], kafka: ['" + name + ":2'], " + more + "}\n"
	}
	const regions = "tier: 5\nregion: b\nregions:\n"
	cfg, err := Load(write(t, regions+region("a", "filter_redis: ['a:3']")+region("b", "filter_redis: ['b:3']")), nil)
	require.NoError(t, err)
	require.Equal(t, []string{"b:3"}, cfg.Redis.FilterAddrs)

	for yaml, want := range map[string]string{
		"redis: {addrs: ['a:1'], filter_addrs: ['a:1']}":                 "redis.filter_addrs: names the Redis of redis.addrs",
		"redis: {filter_addrs: ['redis://:hunter2@h:1']}":                "redis.filter_addrs",
		regions + region("a", "") + region("b", "filter_redis: ['a:1']"): "regions[1].filter_redis: is also in regions[0]",
	} {
		_, err := Load(write(t, yaml), nil)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}
}
