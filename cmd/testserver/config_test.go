package testserver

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
	examples, err := filepath.Glob("../../configs/tier?.yaml")
	require.NoError(t, err)
	require.Len(t, examples, 5)
	for _, file := range append(examples, own) {
		if file == own {
			t.Setenv("LIKECTL_KAFKA_ADDRS", "127.0.0.1:3")
		}
		folder := t.TempDir()
		cfg, err := configure(options{file: file, listen: anyPort}, folder)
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
