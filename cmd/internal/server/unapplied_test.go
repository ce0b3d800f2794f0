package server_test

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/server"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/testcontainers/support/logtest"
)

func embeddedAt(tier int, data string) config.Config {
	cfg := config.Default()
	cfg.Tier, cfg.Embedded, cfg.Data, cfg.Listen, cfg.AdminListen = tier, true, data, "127.0.0.1:0", "127.0.0.1:0"
	return cfg
}

// saidAt returns what a server of a tier logs on a data folder.
func saidAt(t *testing.T, tier int, data string) string {
	t.Helper()
	var said logtest.Buffer
	_, stop := startServer(t, embeddedAt(tier, data), slog.New(slog.NewTextHandler(&said, nil)))
	stop()
	return said.String()
}

// spoolLike leaves a like of item 1 in the spool of a data folder.
func spoolLike(t *testing.T, data string) {
	t.Helper()
	s, err := spool.Open(t.Context(), spool.PathIn(data), spool.Config{MaxEntries: 100, MaxBytes: 1 << 20, Log: service.Quiet()})
	require.NoError(t, err)
	e := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: 1}
	require.NoError(t, s.Append(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: e, Fixed: likes.ClockAt(time.Now(), 1)}}))
	require.NoError(t, s.Close(t.Context()))
}

// drainSpool serves until nothing waits in the spool and item 1 has the given number of likes.
func drainSpool(t *testing.T, cfg config.Config, want int64) {
	t.Helper()
	server, stop := startServer(t, cfg, service.Quiet())
	defer stop()
	v, err := spool.OpenView(t.Context(), spool.PathIn(cfg.Data))
	require.NoError(t, err)
	defer func() { require.NoError(t, v.Close()) }()
	require.Eventually(t, func() bool {
		status, err := v.Status(t.Context())
		return err == nil && status.Entries == 0 && count(t, server.Addr()) == want
	}, time.Minute, 20*time.Millisecond)
}

func TestLowerTiersApplyTheLogOfTier3(t *testing.T) {
	for tier := 1; tier <= 2; tier++ {
		data := t.TempDir()
		require.NotContains(t, saidAt(t, tier, data), "acknowledged operations")
		require.NoDirExists(t, filepath.Join(data, "kafka"), "looking makes no log")

		api := embeddedAt(3, data)
		api.Kafka.Partitions = 4             // not passed to the lower tiers
		api.Roles = []string{config.RoleAPI} // without an aggregator, the log stays unapplied as after a crash
		spoolLike(t, data)
		drainSpool(t, api, 0)
		require.NotContains(t, saidAt(t, tier, data), "acknowledged operations")
		drainSpool(t, embeddedAt(tier, data), 1)
	}
}

func TestTierOneRefusesASpoolThatIsNotApplied(t *testing.T) {
	data := t.TempDir()
	spoolLike(t, data)
	_, err := server.Open(t.Context(), embeddedAt(1, data), service.Quiet(), false)
	require.ErrorIs(t, err, likes.ErrInvalid)
	require.Regexp(t, `acknowledged operations \(1\).*likectl serve --tier 2 --embedded --data '`, err.Error())

	drainSpool(t, embeddedAt(2, data), 1)
	require.NotContains(t, saidAt(t, 1, data), "acknowledged operations")
}
