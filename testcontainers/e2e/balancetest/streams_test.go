package balancetest_test

import (
	"bufio"
	"context"
	"net/http"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	containers "likectl/testcontainers"
	"likectl/testcontainers/e2e/balancetest"
	"likectl/testcontainers/support/longtest"
)

const watchOne = "?item_type=post&item_ids=1"

// events opens a stream of server-sent events, which lasts as long as ctx.
func events(ctx context.Context, t *testing.T, base string) (int, *bufio.Scanner) {
	t.Helper()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/v1/stream"+watchOne, nil)
	require.NoError(t, err)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	t.Cleanup(func() { _ = resp.Body.Close() })
	return resp.StatusCode, bufio.NewScanner(resp.Body)
}

// Postgres is read-only meanwhile, so that no instance is ready for writes.
func TestStreamsPassBothProxies(t *testing.T) {
	t.Parallel()
	w := newWorld(t, containers.StartPostgres(t))
	f := w.start(t, balancetest.Repeat)
	front := balancetest.StartCache(t, f.URL, balancetest.Minute)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	db, err := pgx.Connect(ctx, w.postgres.DSN("postgres"))
	require.NoError(t, err)
	for _, sql := range []string{
		"alter database postgres set default_transaction_read_only = off", // for the clean-up
		"alter system set default_transaction_read_only = on",
		"select pg_reload_conf()",
	} {
		_, err := db.Exec(ctx, sql)
		require.NoError(t, err)
	}
	require.NoError(t, db.Close(ctx))
	require.NoError(t, f.Up(ctx, 0))

	chart, err := os.ReadFile("../../../configs/deploy/helm/templates/servers.yaml")
	require.NoError(t, err)
	probe := string(regexp.MustCompile(`/readyz[^",]*`).Find(chart))
	require.Equal(t, http.StatusOK, answered(t, http.MethodGet, f.Servers[0].URL+probe, "", "").Status, "the chart's pods stay ready")

	//nolint:bodyclose // the library does
	socket, _, err := websocket.Dial(ctx, front+"/v1/ws"+watchOne, &websocket.DialOptions{HTTPHeader: http.Header{"Origin": {front}}})
	require.NoError(t, err)
	defer func() { _ = socket.CloseNow() }()
	status, lines := events(ctx, t, front)
	require.Equal(t, http.StatusOK, status)
	// The first message, or at night the heartbeat after 15 s of silence.
	want := longtest.Pick(`{"counts":{"post:1":{"likes":0}}}`, `{"counts":{}}`)
	for message := []byte(nil); string(message) != want; {
		_, message, err = socket.Read(ctx)
		require.NoError(t, err)
	}
	for lines.Text() != "data: "+want {
		require.True(t, lines.Scan(), "the stream was cut: %v", lines.Err())
	}
}

func TestWatchersDoNotCrowdOutLikes(t *testing.T) {
	longtest.Only(t, "outages1")
	w := newWorld(t, containers.SharedPostgres(t))
	w.likectl.Env = append(w.likectl.Env, "LIKECTL_LIMITS_ENABLED=false")
	front := balancetest.StartCache(t, w.start(t, balancetest.Repeat).URL, balancetest.Minute)
	for i := range 6144 {
		status, _ := events(t.Context(), t, front)
		require.Equal(t, http.StatusOK, status, "watcher %d", i)
	}
	status, _ := events(t.Context(), t, front)
	require.Equal(t, http.StatusServiceUnavailable, status)
	a := ask(t, http.MethodPost, front+"/v1/like", w.token(t, 1, auth.User), likeBody)
	require.Equal(t, http.StatusOK, a.Status, a.Body)
}
