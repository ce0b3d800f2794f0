package server_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/server"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/logtest"
)

// TestMergeWaitsForTheLog: likes that are still in the log go to the merge target, even if the command was
// interrupted.
func TestMergeWaitsForTheLog(t *testing.T) {
	const from, into = likes.UserID(1), likes.UserID(2)
	cfg := config.Default()
	cfg.Tier, cfg.Embedded, cfg.HTTP.RequestTimeout = 3, true, 2*time.Second
	cfg.Data, cfg.Listen, cfg.AdminListen = filepath.Join(t.TempDir(), "data"), "127.0.0.1:0", "127.0.0.1:0"
	cfg.Roles = []string{config.RoleAPI} // nobody applies the log
	merge := func(s *server.Server) (*erase.Work, erase.Registry, func()) {
		admin, err := service.AdminClient(cfg, "http://"+s.AdminAddr())
		require.NoError(t, err)
		work, err := erase.New(admin, erase.Config{Users: []likes.UserID{from}, Into: into, PerSecond: erase.DefaultPerSecond},
			func(likes.UserID, store.Erasure) error { return nil })
		require.NoError(t, err)
		return work, admin, admin.Close
	}
	var log logtest.Buffer
	server, stop := startServer(t, cfg, slog.New(slog.NewTextHandler(&log, nil)))
	like(t, cfg.Data, server.Addr())
	work, admin, done := merge(server)
	ctx, giveUp := context.WithTimeout(t.Context(), cfg.HTTP.RequestTimeout+time.Second)
	defer giveUp()
	_, err := work.Run(ctx)
	require.ErrorIs(t, err, context.DeadlineExceeded, "%v", &log)
	list, err := admin.Unfinished(t.Context(), 10)
	require.NoError(t, err)
	require.Equal(t, []likes.UserID{from}, list)
	done()
	stop()

	cfg.Roles = []string{config.RoleAPI, config.RoleAggregator}
	server, stop = startServer(t, cfg, slog.New(slog.NewTextHandler(&log, nil)))
	defer stop()
	work, admin, done = merge(server)
	defer done()
	_, err = work.Run(t.Context())
	require.NoError(t, err, "%v", &log)
	left, err := admin.Remains(t.Context(), into)
	require.NoError(t, err)
	require.Equal(t, store.Remains{Edges: 1}, left)
	require.Eventually(t, func() bool { return count(t, server.Addr()) == 1 }, time.Minute, 20*time.Millisecond)
	found, err := admin.Verify(t.Context(), from, nil)
	require.NoError(t, err)
	require.Empty(t, found)
}
