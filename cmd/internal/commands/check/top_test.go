package check

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/api/telemetry"
	"likectl/pkg/base/breaker"
)

// until is a writer that calls end once it was written to n times.
type until struct {
	text bytes.Buffer // not embedded: its WriteString would go past Write
	n    int
	end  func()
}

func (u *until) Write(p []byte) (int, error) {
	if u.n--; u.n == 0 {
		u.end()
	}
	return u.text.Write(p)
}

func serveMetrics(t *testing.T) *httptest.Server {
	t.Helper()
	m := telemetry.New()
	m.Gauge("likectl_queued_operations", "Operations that wait for a transaction.", func() float64 { return 7 })
	m.Modes(func() breaker.Status {
		return breaker.Status{Mode: breaker.ReadOnly, Spooled: 5, Backends: []breaker.BackendStatus{{Name: "redis"}, {Name: "primary"}, {Name: "replica", Up: true}}}
	})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.Handler().ServeHTTP(w, r)
		for range 10 { // between this answer and the next
			m.Request("write", "POST /v1/like", 200, time.Millisecond)
		}
	}))
	t.Cleanup(s.Close)
	return s
}

// watch runs until n writes were made, which ends it as Ctrl-C does.
func watch(t *testing.T, n int, o topOptions) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w := &until{n: n, end: cancel}
	o.Interval = minInterval
	require.NoError(t, runTop(ctx, w, o))
	return w.text.String()
}

func TestATerminalIsRedrawnAndAPipeGetsLines(t *testing.T) {
	s := serveMetrics(t)
	screens := watch(t, 2, topOptions{Target: service.Target{Admin: s.URL}, Terminal: true, Output: cli.Table})
	require.Equal(t, 2, strings.Count(screens, redraw))
	require.Regexp(t, `queued +7 +operations waiting`, screens)
	require.Regexp(t, `lag +0 +unapplied log records`, screens)
	require.Regexp(t, `mode +2 +away: primary,redis\n`, screens)
	require.Regexp(t, `spooled +5 +operations accepted`, screens)

	lines := strings.Split(strings.TrimSpace(watch(t, 4, topOptions{Target: service.Target{Admin: s.URL}, Output: cli.Table})), "\n")
	require.Len(t, lines, 4)
	require.Contains(t, lines[0], "LIKES/S")
	require.Regexp(t, `QUEUED +SPOOLED +LAG +MODE +AWAY$`, lines[0])
	require.Regexp(t, ` 7 +5 +0 +2 +\S+$`, lines[1])
	require.True(t, strings.HasSuffix(lines[1], " 2  primary,redis"), lines[1])
	for _, line := range lines {
		require.Len(t, strings.Fields(strings.ReplaceAll(line, " ms", "")), 19)
		require.NotContains(t, line, "\x1b")
	}
	require.Equal(t, 2, strings.Count(watch(t, 2, topOptions{Target: service.Target{Admin: s.URL}, Terminal: true, Output: cli.JSON}), `"queued":7`))
	require.Contains(t, watch(t, 1, topOptions{Target: service.Target{Admin: s.URL}, Output: cli.JSON}), `"spooled":5`)
}

func TestAServerThatGoesAwayIsShown(t *testing.T) {
	s := serveMetrics(t)
	for _, output := range []cli.Output{cli.Table, cli.JSON} {
		answers := 0
		down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if answers++; answers > 1 {
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			s.Config.Handler.ServeHTTP(w, r)
		}))
		require.Contains(t, watch(t, 1, topOptions{Target: service.Target{Admin: down.URL}, Output: output}), "502")
		down.Close()
		err := runTop(t.Context(), io.Discard, topOptions{Target: service.Target{Admin: down.URL}, Interval: minInterval, Output: output})
		require.ErrorContains(t, err, "nothing to show")
	}
}

func TestAFullPipeEndsIt(t *testing.T) {
	s := serveMetrics(t)
	r, w := io.Pipe()
	require.NoError(t, r.CloseWithError(errors.New("gone")))
	err := runTop(t.Context(), w, topOptions{Target: service.Target{Admin: s.URL}, Interval: minInterval, Output: cli.Table})
	require.ErrorContains(t, err, "gone")
}

func TestTopExamplesParse(t *testing.T) {
	for line := range strings.Lines(NewTopCmd().Example) {
		_, command, _ := strings.Cut(line, "likectl top")
		cmd := newTopCmd(func(context.Context, io.Writer, topOptions) error { return nil })
		cmd.SetArgs(strings.Fields(command))
		require.NoError(t, cmd.Execute(), line)
	}
}
