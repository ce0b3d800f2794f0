package server_test

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/server"
	"likectl/cmd/internal/service"
	"likectl/pkg/access/auth"
	"likectl/pkg/config"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/testcontainers/support/porttest"
)

// TestTheMetricsAreThoseOfTheReadme: the exported and the documented metrics are the same.
func TestTheMetricsAreThoseOfTheReadme(t *testing.T) {
	dir := t.TempDir()
	keyFile := filepath.Join(dir, "idp.pem")
	newKey(t, keyFile)
	cfg := config.Default()
	cfg.Data, cfg.Listen, cfg.AdminListen = filepath.Join(dir, "data"), "127.0.0.1:0", porttest.MustAddr(t)
	cfg.Auth.Keys = []config.AuthKey{{File: keyFile, Alg: "EdDSA", KID: "k", Issuer: "idp", Audience: "likes", Scopes: []string{"user"}}}
	cfg.Auth.FileRefresh = 5 * time.Millisecond // the first reading is not counted
	cfg.Abuse.Reputation.File, cfg.Abuse.Refresh = filepath.Join(dir, "list"), 5*time.Millisecond
	require.NoError(t, os.WriteFile(cfg.Abuse.Reputation.File, []byte("user 9 deny\n"), 0o600))
	backend, stop := startServer(t, cfg, slog.New(slog.DiscardHandler))
	defer stop()

	like(t, cfg.Data, backend.Addr())
	like(t, cfg.Data, backend.Addr()) // again: unchanged
	admin, err := service.AdminClient(cfg, "http://"+cfg.AdminListen)
	require.NoError(t, err)
	defer admin.Close()
	sum, err := admin.Reconcile(t.Context(), reconcile.Config{PerSecond: reconcile.MaxPerSecond, DryRun: true},
		func(int64, int64) {}, func(reconcile.Found) error { return nil })
	require.NoError(t, err)
	require.EqualValues(t, 1, sum.Checked)

	var text string
	require.Eventually(t, func() bool {
		text = scrape(t, cfg.AdminListen)
		return strings.Contains(text, "likectl_auth_key_reads_total") && strings.Contains(text, "likectl_abuse_file_reads_total") &&
			strings.Contains(text, "likectl_mode 1\n") // a first probe may have been late
	}, time.Minute, 5*time.Millisecond)
	names := func(pattern, text string) (all []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			all = append(all, m[1])
		}
		slices.Sort(all)
		return all
	}
	readme, err := os.ReadFile("../../../docs/reference/metrics.md")
	require.NoError(t, err)
	require.Equal(t, names("(?m)^# TYPE (likectl_[a-z_]+) ", text), names("(?m)^\\| `(likectl_[a-z_]+)` \\|", string(readme)))
	for _, line := range []string{
		"likectl_mode 1",
		`likectl_backend_up{backend="sqlite"} 1`,
		`likectl_backend_up{backend="writes"} 1`,
		"likectl_hot_items 0",
		`likectl_operations_total{operation="like",outcome="changed"} 1`,
		`likectl_operations_total{operation="like",outcome="unchanged"} 1`,
		`likectl_operations_total{operation="unlike",outcome="changed"} 0`,
		`likectl_commit_operations_sum{kind="write"} 2`,
		`likectl_http_request_duration_seconds_count{kind="write",route="POST /v1/like",status="200"} 2`,
		"likectl_reconcile_checked_total 1",
		"likectl_drift_ratio 0",
		"likectl_drift_age_seconds 0",
	} {
		require.Contains(t, text, line+"\n")
	}
	// The thresholds in docs/operations.md are bounds of buckets.
	for _, bound := range []string{"0.02", "0.05", "0.1"} {
		require.Contains(t, text, `likectl_http_request_duration_seconds_bucket{kind="write",route="POST /v1/like",status="200",le="`+bound+`"}`)
	}
}

// startServer runs a server until stop is called, which returns once all is closed.
func startServer(t *testing.T, cfg config.Config, log *slog.Logger) (backend *server.Server, stop func()) {
	t.Helper()
	backend, err := server.Open(t.Context(), cfg, log, false)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- backend.Serve(ctx) }()
	return backend, func() {
		http.DefaultClient.CloseIdleConnections()
		cancel()
		require.NoError(t, <-ended)
	}
}

func like(t *testing.T, data, address string) (status int) {
	t.Helper()
	return post(t, data, address, "/v1/like")
}

// post sends an action of user 1 on item 1. On a busy machine, tier 3 may respond before it knows the count.
func post(t *testing.T, data, address, path string) (status int) {
	t.Helper()
	secret, err := datadir.LoadSecret(data)
	require.NoError(t, err)
	tokens, err := auth.New(auth.Default(secret))
	require.NoError(t, err)
	token, err := tokens.Mint(likes.UserID(1), auth.User, time.Minute)
	require.NoError(t, err)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+address+path, strings.NewReader(`{"item_id":"1","item_type":"post"}`))
	require.NoError(t, err)
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Contains(t, []int{http.StatusOK, http.StatusAccepted}, resp.StatusCode)
	return resp.StatusCode
}

func scrape(t *testing.T, address string) string {
	t.Helper()
	resp, err := http.Get("http://" + address + "/metrics")
	require.NoError(t, err)
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	return string(text)
}
