package check

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/pkg/api/httpapi"
)

// serveReadiness answers with the next of the statuses, and for ever with the last.
func serveReadiness(t *testing.T, answers ...string) string {
	t.Helper()
	var asked atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := min(int(asked.Add(1)), len(answers)) - 1
		w.Header().Set("Like-Tier", "3")
		if r.URL.Path != "/readyz" {
			w.WriteHeader(http.StatusNotFound)
		} else if answers[n] != ready {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = io.WriteString(w, answers[n])
	}))
	t.Cleanup(s.Close)
	return s.URL
}

const (
	ready   = `{"status":"ready","mode":2,"since":"2026-12-01T04:00:00Z","dependencies":{"redis":{"ok":true,"since":"2026-12-01T04:00:00Z"},"kafka":{"ok":false,"since":"2026-12-01T04:01:00Z","means":"likes are kept"}},"spool":{"operations":1,"oldest_seconds":7}}`
	waiting = `{"status":"not_ready","mode":1,"since":"2026-12-01T04:00:00Z","dependencies":{},"spool":{"operations":3,"oldest_seconds":7,"full":true}}`
)

func TestItSaysWhatIsAway(t *testing.T) {
	var out bytes.Buffer
	require.NoError(t, runReady(t.Context(), &out, readyOptions{URL: serveReadiness(t, ready), Output: cli.Table}))
	require.Equal(t, "ready, mode 2, tier 3\nkafka is down since 2026-12-01T04:01:00Z: likes are kept\n1 operation in the spool, the oldest for 7 s\n", out.String())

	out.Reset()
	require.NoError(t, runReady(t.Context(), &out, readyOptions{URL: serveReadiness(t, ready), Output: cli.JSON}))
	require.Equal(t, ready+"\n", out.String())

	out.Reset()
	err := runReady(t.Context(), &out, readyOptions{URL: serveReadiness(t, waiting), Output: cli.Table})
	require.ErrorContains(t, err, "is not ready")
	require.Equal(t, cli.Failure, cli.CodeOf(err))
	require.Equal(t, "not ready, mode 1, tier 3\n3 operations in the spool, the oldest for 7 s\nthe spool is full: writes are refused\n", out.String())
}

func TestItWaits(t *testing.T) {
	var out bytes.Buffer
	require.NoError(t, runReady(t.Context(), &out, readyOptions{URL: serveReadiness(t, "what?", waiting, waiting, ready), Wait: time.Minute, Output: cli.Table}))
	require.Contains(t, out.String(), "ready, mode 2, tier 3\n")
	require.ErrorContains(t, runReady(t.Context(), io.Discard, readyOptions{URL: serveReadiness(t, waiting), Wait: 150 * time.Millisecond}), "is not ready")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.Equal(t, cli.Interrupted, cli.CodeOf(runReady(ctx, io.Discard, readyOptions{URL: serveReadiness(t, waiting), Wait: time.Minute})))
}

// TestWhatIsNoServer covers a closed port, and a server that is not likectl.
func TestWhatIsNoServer(t *testing.T) {
	err := runReady(t.Context(), io.Discard, readyOptions{URL: "http://127.0.0.1:1"})
	require.ErrorContains(t, err, "no server responds")
	require.ErrorContains(t, err, "--admin")
	require.ErrorContains(t, runReady(t.Context(), io.Discard, readyOptions{URL: serveReadiness(t, "<html>")}), "is not a likectl server")
	require.ErrorContains(t, runReady(t.Context(), io.Discard, readyOptions{URL: serveReadiness(t, "{}")}), "is not a likectl server")
}

// TestTheRealAnswerIsUnderstood holds the two ends together.
func TestTheRealAnswerIsUnderstood(t *testing.T) {
	health := httpapi.NewHealth(slog.New(slog.DiscardHandler), nil)
	health.Tier = 3
	s := httptest.NewServer(httpapi.NewAdmin(health))
	defer s.Close()
	var out bytes.Buffer
	require.NoError(t, runReady(t.Context(), &out, readyOptions{URL: s.URL, Output: cli.Table}))
	require.Equal(t, "ready, mode 1, tier 3\n", out.String())
}

func TestUsage(t *testing.T) {
	for _, args := range [][]string{{"--wait", "-1s"}, {"--wait", "2h"}, {"--admin", "here"}} {
		cmd := newReadyCmd(func(context.Context, io.Writer, readyOptions) error { t.Error("run"); return nil })
		cmd.SetArgs(args)
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		require.Equal(t, cli.Usage, cli.CodeOf(cmd.ExecuteContext(t.Context())), args)
	}
}
