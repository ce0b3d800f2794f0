package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"likectl/pkg/likes"
)

func TestARegionGetsItsOwnBackends(t *testing.T) {
	cfg, err := Load("../../configs/tier5.yaml", map[string]any{"region": "eu-west"})
	require.NoError(t, err)
	require.Equal(t, "us-west", cfg.Home())
	for i, r := range cfg.Regions {
		in := cfg.In(r)
		require.NoError(t, in.Validate())
		require.Equal(t, i, in.RegionNumber())
		for _, value := range []string{in.Postgres.DSN.Reveal(), in.Redis.Addrs[0], in.Kafka.Addrs[0], in.Cassandra.Addrs[0], in.Cassandra.Datacenter} {
			require.Contains(t, value, r.Name)
		}
	}
	require.Equal(t, cfg, cfg.In(cfg.Regions[0]).In(cfg.Regions[1]))
	require.NotContains(t, fmt.Sprint(cfg), "postgres://")
}

func TestEmbeddedRegionsLieInTheHomeRegionsFolder(t *testing.T) {
	cfg, err := Load("", map[string]any{"tier": 5, "embedded": true, "data": "d"})
	require.NoError(t, err)
	require.Equal(t, []string{"us-west", "eu-west", "ap-south"}, cfg.RegionNames())
	require.Equal(t, "d", cfg.Data)
	third := cfg.In(cfg.Regions[1]).In(cfg.Regions[2])
	require.Equal(t, filepath.Join("d", "regions", "ap-south"), third.Data)
	require.Equal(t, "d", third.In(cfg.Regions[0]).Data)
}

func TestTheComposeFileConfiguresTier5(t *testing.T) {
	text, err := os.ReadFile("../../configs/deploy/compose.tier5.yaml")
	require.NoError(t, err)
	var compose compose3
	require.NoError(t, yaml.Unmarshal(text, &compose))
	cfg, err := Load(write(t, compose.Configs["likectl"].Content), nil)
	require.NoError(t, err)
	require.Len(t, cfg.Regions, 2)
	for _, r := range cfg.Regions {
		require.Equal(t, []any{"serve", "-c", "/tier5.yaml", "--region", r.Name}, compose.Services[r.Name].Command)
		require.Contains(t, compose.Services, "mirror-"+r.Name)
		for _, address := range slices.Concat(r.Redis, r.Kafka, r.Cassandra) {
			host, _, _ := strings.Cut(address, ":")
			require.Contains(t, compose.Services, host)
		}
	}
}

func TestBadRegionsAreNamed(t *testing.T) {
	const first = "tier: 5\nregions:\n- {name: a, postgres: [pa], redis: ['a:1'], kafka: ['a:2'], cassandra: ['c:3'], keyspace: ka}\n"
	const second = "- {name: b, postgres: [pb], redis: ['b:1'], kafka: ['b:2'], cassandra: ['c:3'], keyspace: kb}\n"
	_, err := Load(write(t, first+second), nil)
	require.NoError(t, err)
	for yaml, want := range map[string]string{
		first + second + "region: c":                 `region: "c" is not one of [a b]`,
		first + second + "kafka: {addrs: ['k:1']}":   "kafka.addrs: at tier 5 each entry",
		first + second + "embedded: true":            "embedded: and the backends of regions[0]",
		first + "- {name: a}":                        "regions[1].name: is also in regions[0]",
		first + "- {name: 'a->b'}":                   "regions[1].name: want up to 30",
		first + "- {name: b}":                        "regions[1].postgres: want a list",
		first + "- {name: b, keyspace: ka}":          "regions[1].keyspace: is also in regions[0]",
		first + "- {name: b, postgres: [pa]}":        "regions[1].postgres: is also in regions[0]",
		first + "- {name: b, kafka: ['a:2']}":        "regions[1].kafka: is also in regions[0]",
		first + "- {name: b, redis: [nohost]}":       "regions[1].redis",
		first + "- {name: b, keyspce: x}":            "there is no such key: keyspce",
		"tier: 4\nregions: [{name: a}]\nregion: a\n": "regions: are for tier 5",
	} {
		_, err := Load(write(t, yaml), nil)
		require.ErrorIs(t, err, likes.ErrInvalid, yaml)
		require.ErrorContains(t, err, want, yaml)
	}
}
