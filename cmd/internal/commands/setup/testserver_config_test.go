package setup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestItNeverTakesTheBackendsOrPortsOfAFile(t *testing.T) {
	own := filepath.Join(t.TempDir(), "likectl.yaml")
	const text = `
tier: 4
data: /var/lib/likectl
roles: [api]
metrics: {listen: ":9464"}
items: {types: {song: 1}}
redis: {addrs: [127.0.0.1:1]}
cassandra: {addrs: [127.0.0.1:2]}
`
	require.NoError(t, os.WriteFile(own, []byte(text), 0o600))
	examples, err := filepath.Glob("../../../../configs/tier?.yaml")
	require.NoError(t, err)
	require.Len(t, examples, 5)
	for _, file := range append(examples, own) {
		if file == own {
			t.Setenv("LIKECTL_KAFKA_ADDRS", "127.0.0.1:3")
		}
		folder := t.TempDir()
		cfg, err := configureTestServer(testServerOptions{file: file, listen: anyPort}, folder)
		require.NoError(t, err, file)
		require.True(t, cfg.Embedded, file)
		for _, backend := range []any{cfg.Postgres.DSN, cfg.Redis.Addrs, cfg.Kafka.Addrs, cfg.Cassandra.Addrs, cfg.Metrics.Listen} {
			require.Empty(t, backend, file)
		}
		require.Equal(t, []string{folder, anyPort, anyPort}, []string{filepath.Dir(cfg.Data), cfg.Listen, cfg.AdminListen}, file)
		require.Contains(t, cfg.Roles, "aggregator", file)
		if file == own {
			require.Equal(t, 4, cfg.Tier)
			require.Equal(t, map[string]int{"song": 1}, cfg.Items.Types)
		}
	}
}

func TestItIgnoresBackendVariables(t *testing.T) {
	const dsn = "postgres://likectl@127.0.0.1:1/likes"
	for name, value := range map[string]string{
		"LIKECTL_POSTGRES_DSN":         dsn,
		"LIKECTL_POSTGRES_REPLICA_DSN": dsn,
		"LIKECTL_POSTGRES_CLUSTERS":    `[{"dsn":"` + dsn + `"}]`,
		"LIKECTL_REDIS_URL":            "redis://127.0.0.1:1",
		"LIKECTL_REGION":               "mars",
		"LIKECTL_REGIONS":              `[{"name":"mars","postgres":{"dsn":"` + dsn + `"}}]`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("LIKECTL_LIMITS_ENABLED", "false")
			for _, tier := range []int{1, 5} {
				t.Setenv(name, value)
				cfg, err := configureTestServer(testServerOptions{tier: &tier, listen: anyPort}, t.TempDir())
				require.NoError(t, err)
				require.Empty(t, cfg.Postgres.DSN)
				require.Empty(t, cfg.Redis.Addrs)
				require.False(t, cfg.Limits.Enabled, "other variables apply")
			}
		})
	}
}
