package server_test

import (
	"database/sql"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	_ "modernc.org/sqlite"

	"likectl/cmd/internal/server"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
)

// TestAServerRepairsOnSchedule checks that an idle server repairs a manually changed counter.
func TestAServerRepairsOnSchedule(t *testing.T) {
	cfg := config.Default()
	cfg.Data, cfg.Listen, cfg.AdminListen = t.TempDir(), "127.0.0.1:0", "127.0.0.1:0"
	cfg.Reconcile.Every = 20 * time.Millisecond
	run := func(roles ...string) (server *server.Server, stop func()) {
		cfg.Roles = roles
		return startServer(t, cfg, service.Quiet())
	}
	server, stop := run(config.RoleAPI)
	like(t, cfg.Data, server.Addr())
	raw, err := sql.Open("sqlite", "file:"+filepath.Join(cfg.Data, "likes.db")+"?_pragma=busy_timeout(20000)")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, raw.Close()) })
	_, err = raw.ExecContext(t.Context(), "update counters set count = 9")
	require.NoError(t, err)
	stop()

	server, stop = run(config.RoleReconciler)
	defer stop()
	require.Empty(t, server.Addr(), "no API without its role")
	require.Eventually(t, func() bool {
		var n int
		require.NoError(t, raw.QueryRowContext(t.Context(), "select count from counters").Scan(&n))
		return n == 1
	}, time.Minute, 10*time.Millisecond)
}
