package config

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

const appSettings = `
ids: {users: text, items: text}
items: {types: {Movie: 1, review: 7}, registered: true}
counters: {"👍": {id: 10, kind: set, group: vote}, down: {id: 11, kind: set, group: vote}}
likers: {service: [saves, down]}
limits: {ip: [{limit: 5, window: 1m}]}
auth: {keys: [{file: /run/secrets/key.pem, alg: ES256, issuer: me, audience: likes, scopes: [user]}]}
`

// derive returns the file that ForTier makes of another, and its configuration.
func derive(t *testing.T, file string, tier int, set ...string) (string, Config) {
	t.Helper()
	target, err := ForTier(file, tier, set)
	require.NoError(t, err)
	path := write(t, string(target.YAML))
	cfg, err := Load(path, nil)
	require.NoError(t, err, "%s", target.YAML)
	return path, cfg
}

func contentOf(t *testing.T, file string) string {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return string(text)
}

func TestATargetKeepsAllButTheBackends(t *testing.T) {
	sources := []string{write(t, appSettings+`postgres: {dsn: "postgres://a@db/likes", replica_dsn: "postgres://a@standby/likes", schema: likes}`)}
	for tier := 1; tier <= 5; tier++ {
		sources = append(sources, fmt.Sprintf("../../configs/tier%d.yaml", tier))
	}
	for _, file := range sources {
		source, err := Load(file, nil)
		require.NoError(t, err)
		if len(source.Regions) > 0 {
			source = source.In(source.Regions[0])
		}
		for tier := 1; tier <= 5; tier++ {
			path, target := derive(t, file, tier)
			if len(target.Regions) > 0 {
				target = target.In(target.Regions[0])
			}
			require.Equal(t, tier, target.Tier)
			require.EqualExportedValues(t, target, source.WithBackends(target), "%s to %d", file, tier)
			require.Equal(t, source.Postgres.DSN.Reveal(), target.Postgres.DSN.Reveal())
			require.Equal(t, source.Postgres.ReplicaDSN.Reveal(), target.Postgres.ReplicaDSN.Reveal())
			needs := target.Needs()
			require.Equal(t, needs.Cache, len(target.Redis.Addrs) > 0)
			require.Equal(t, needs.Log, len(target.Kafka.Addrs) > 0)
			require.Equal(t, needs.Registers, len(target.Cassandra.Addrs) > 0)
			if needs.Log && source.Needs().Log {
				require.Len(t, target.Postgres.DSNs(), len(source.Postgres.DSNs()))
				require.Equal(t, needs.Registers == source.Needs().Registers, target.Kafka.Topic == source.Kafka.Topic)
			}
			require.NotRegexp(t, `: ""`, contentOf(t, path))
		}
	}
}

func TestATargetCopiesNothingFromTheEnvironment(t *testing.T) {
	t.Setenv("LIKECTL_POSTGRES_DSN", "postgres://a:hunter2@db/likes")
	t.Setenv("LIKECTL_REDIS_URL", "redis://:hunter2@cache")
	path, _ := derive(t, write(t, "erase: {api: true}"), 2)
	require.Equal(t, "tier: 2\nerase:\n  api: true\n", contentOf(t, path))
}

func TestATargetSaysIfItHasAPassword(t *testing.T) {
	for text, want := range map[string]bool{
		`postgres: {clusters: [{dsn: "postgres://a@one:5432/likes"}, {dsn: "postgres://a@two:5432/likes"}]}`: false,
		`postgres: {clusters: [{dsn: "postgres://a@one/likes"}, {dsn: "host=two password=b"}]}`:              true,
		"postgres: {dsn: \"postgres://a@one/likes\"}\nredis: {password: b}":                                  true,
	} {
		target, err := ForTier(write(t, "tier: 3\n"+text), 5, nil)
		require.NoError(t, err)
		require.Equal(t, want, target.HasPassword, text)
	}
}

func TestTargetsForOtherMoves(t *testing.T) {
	one := write(t, "embedded: true\nroles: [api]")
	_, cfg := derive(t, one, 3)
	require.True(t, cfg.Embedded)
	require.Empty(t, cfg.Kafka.Addrs)
	require.Equal(t, []string{RoleAPI, RoleAggregator}, cfg.Roles)

	three, cfg := derive(t, one, 3, "postgres.dsn=postgres://db/likes", "kafka.replication=1", "kafka.min_isr=1")
	require.False(t, cfg.Embedded)
	require.Equal(t, 1, cfg.Kafka.Replication)

	wider, cfg := derive(t, three, 3, "kafka.partitions=128")
	require.Equal(t, "like-events-3-p128", cfg.Kafka.Topic)
	require.Equal(t, "like-events-3-p128-dead", cfg.Kafka.DeadLetterTopic)

	five, cfg := derive(t, wider, 5, "region=eu")
	require.Equal(t, "like-events-4", cfg.Kafka.Topic)
	require.Equal(t, []string{"eu"}, cfg.RegionNames())

	_, cfg = derive(t, five, 1, "embedded=true")
	require.Empty(t, cfg.Postgres.DSN)
}

func TestATargetFromOtherSpellings(t *testing.T) {
	for name, text := range map[string]string{
		"a.json": `{"embedded": true, "spool": {"max_bytes": 1073741824}, "items": {"types": {"Movie": 1}}}`,
		"a.toml": "embedded = true\n[spool]\nmax_bytes = 1073741824\n[items.types]\nMovie = 1",
		"a.yaml": "\ufeffEmbedded: true\r\nspool.max_bytes: 1073741824\r\nitems: {<<: {types: {Movie: 1}}}\r\n",
	} {
		file := filepath.Join(t.TempDir(), name)
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		path, _ := derive(t, file, 2)
		require.Equal(t, "tier: 2\nembedded: true\nitems:\n  types: {Movie: 1}\nspool:\n  max_bytes: 1073741824\n", contentOf(t, path), name)
	}
}

func TestABadTargetIsRefused(t *testing.T) {
	file := write(t, `postgres: {dsn: "postgres://db/likes"}`)
	for set, want := range map[string]string{
		"kafka.replication=1":         "kafka.min_isr",
		"kafka.partitions=many":       "whole number",
		"counters={":                  "--set counters",
		"redis.addrs=r://a:hunter2@b": "redis.url",
		"hunter2":                     "KEY=VALUE",
		"tier=4":                      "--tier",
	} {
		_, err := ForTier(file, 3, []string{set})
		require.ErrorIs(t, err, likes.ErrInvalid, set)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}
	for _, bad := range []string{write(t, "# nothing"), write(t, "unknown: true"), t.TempDir()} {
		_, err := ForTier(bad, 2, nil)
		require.ErrorIs(t, err, likes.ErrInvalid, bad)
	}
}
