package server_test

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/server"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/porttest"
)

// TestTierThreeInOneProcess: a like is counted through the log, appears among the hot items, and survives a restart.
func TestTierThreeInOneProcess(t *testing.T) {
	cfg := config.Default()
	cfg.Tier, cfg.Embedded = 3, true
	cfg.Data, cfg.Listen, cfg.AdminListen = filepath.Join(t.TempDir(), "data"), "127.0.0.1:0", porttest.MustAddr(t)
	serve := func(f func(s *server.Server)) {
		server, stop := startServer(t, cfg, slog.New(slog.DiscardHandler))
		defer stop()
		f(server)
	}
	counted := func(s *server.Server) {
		require.Eventually(t, func() bool { return count(t, s.Addr()) == 1 }, time.Minute, 20*time.Millisecond)
	}
	serve(func(s *server.Server) {
		outcome := "changed"
		if like(t, cfg.Data, s.Addr()) == http.StatusAccepted {
			outcome = "accepted"
		}
		counted(s)
		for _, line := range []string{
			`likectl_window_applied_total{database="0"} 1`,
			`likectl_commit_operations_sum{kind="append"} 1`, "likectl_log_lag_records 0", "likectl_log_lag_seconds 0",
			`likectl_operations_total{operation="like",outcome="` + outcome + `"} 1`,
			`likectl_backend_up{backend="kafka"} 1`, `likectl_backend_up{backend="sqlite"} 1`,
		} {
			require.Eventually(t, func() bool { return strings.Contains(scrape(t, cfg.AdminListen), line+"\n") },
				time.Minute, 20*time.Millisecond, line)
		}
		require.Eventually(t, func() bool {
			return !strings.Contains(scrape(t, cfg.AdminListen), `likectl_cache_passes_total{result="ok"} 0`)
		}, time.Minute, 20*time.Millisecond, "repair passes are counted")
		admin, err := service.AdminClient(cfg, "http://"+cfg.AdminListen)
		require.NoError(t, err)
		defer admin.Close()
		hot, err := admin.Hot(t.Context(), 10)
		require.NoError(t, err)
		require.NotEmpty(t, hot)
	})
	serve(counted)
}

// TestTierThreeForgetsEvents checks that tally events are deleted after their retention.
func TestTierThreeForgetsEvents(t *testing.T) {
	cfg := config.Default()
	cfg.Tier, cfg.Embedded, cfg.Events.Retention = 3, true, time.Second
	cfg.Data, cfg.Listen, cfg.AdminListen = filepath.Join(t.TempDir(), "data"), "127.0.0.1:0", porttest.MustAddr(t)
	server, err := server.Open(t.Context(), cfg, slog.New(slog.DiscardHandler), false)
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(ctx) }()
	defer func() {
		http.DefaultClient.CloseIdleConnections()
		stop()
		require.NoError(t, <-ended)
	}()
	post(t, cfg.Data, server.Addr(), "/v1/view")
	require.Eventually(t, func() bool {
		return strings.Contains(scrape(t, cfg.AdminListen), "likectl_events_forgotten_total 1\n")
	}, time.Minute, 100*time.Millisecond)
}

// TestTierThreeWithoutAnythingThere: the server starts and reports all backends as down. It creates no secret, which
// might differ from the other instances'.
func TestTierThreeWithoutAnythingThere(t *testing.T) {
	cfg := config.Default()
	nobody := porttest.MustAddr(t)
	cfg.Tier, cfg.Data, cfg.Listen, cfg.AdminListen = 3, filepath.Join(t.TempDir(), "data"), "127.0.0.1:0", porttest.MustAddr(t)
	cfg.Postgres.DSN = config.Secret("postgres://postgres@" + nobody + "/postgres")
	cfg.Kafka.Addrs, cfg.Redis.Addrs, cfg.Roles = []string{nobody}, []string{nobody}, []string{config.RoleAPI}
	_, err := server.Open(t.Context(), cfg, slog.New(slog.DiscardHandler), false)
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.ErrorContains(t, err, "there is no secret in "+cfg.Data)

	secret, err := datadir.Secret(cfg.Data)
	require.NoError(t, err)
	server, stop := startServer(t, cfg, slog.New(slog.DiscardHandler))
	resp, err := http.Get("http://" + server.Addr() + "/readyz")
	require.NoError(t, err)
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Contains(t, string(text), `"status":"ready","mode":5`)
	now, err := datadir.LoadSecret(cfg.Data)
	require.NoError(t, err)
	require.Equal(t, secret, now)
	stop()
}

// TestTierThreeWithAnotherTopic: with the wrong topic, a server would create it and acknowledge likes that no
// aggregator reads.
func TestTierThreeWithAnotherTopic(t *testing.T) {
	dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	exec := func(sql string) {
		_, err := conn.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	cfg, log, nobody := config.Default(), slog.New(slog.DiscardHandler), []string{porttest.MustAddr(t)}
	cfg.Tier, cfg.Data, cfg.Listen, cfg.AdminListen = 3, filepath.Join(t.TempDir(), "data"), "127.0.0.1:0", "127.0.0.1:0"
	cfg.Postgres.DSN, cfg.Kafka.Addrs, cfg.Redis.Addrs, cfg.Roles = config.Secret(dsn), nobody, nobody, []string{config.RoleAPI}
	startsWith := func(topic string) {
		cfg.Kafka.Topic = topic
		_, stop := startServer(t, cfg, log)
		stop()
	}
	exec("insert into likectl_log (topic, partition) values ('likes', 0)")
	startsWith("likes")

	cfg.Kafka.Topic = "lkes"
	_, err = server.Open(t.Context(), cfg, log, false)
	require.ErrorIs(t, err, likes.ErrInvalid)
	require.ErrorContains(t, err, `counts the likes of topic "likes", not of "lkes"`)

	exec("delete from likectl_log") // as earlier releases advised
	startsWith("likes-2")
}

// count returns the likes of item 1.
func count(t *testing.T, address string) int64 {
	t.Helper()
	resp, err := http.Get("http://" + address + "/v1/count?item_id=1&item_type=post")
	require.NoError(t, err)
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	var answer struct {
		Counts struct{ Likes int64 }
	}
	require.NoError(t, json.Unmarshal(text, &answer), string(text))
	return answer.Counts.Likes
}
