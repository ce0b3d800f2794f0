package metricsclient

import (
	"encoding/json"
	"math"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/api/telemetry"
	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// server serves the metrics that at points to.
func server(t *testing.T, at *atomic.Pointer[telemetry.Metrics]) *Client {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { at.Load().Handler().ServeHTTP(w, r) }))
	c := NewClient(s.URL)
	t.Cleanup(func() { c.Close(); s.Close() })
	return c
}

func read(t *testing.T, c *Client) *Reading {
	t.Helper()
	r, err := c.Read(t.Context())
	require.NoError(t, err)
	return r
}

func newMetrics(queue float64) *telemetry.Metrics {
	m := telemetry.New()
	m.Gauge("likectl_queued_operations", "Operations that wait for a transaction.", func() float64 { return queue })
	return m
}

// answer records n operations with the same result.
func answer(m *telemetry.Metrics, n int, c likes.Counter, op likes.Op, err error) {
	for range n {
		m.Answered([]likes.Mutation{{Op: op, Edge: likes.Edge{Counter: c}}}, []likes.Result{{Outcome: likes.Changed, Err: err}})
	}
}

func TestViewBetweenTwoReadings(t *testing.T) {
	var at atomic.Pointer[telemetry.Metrics]
	m := newMetrics(7)
	at.Store(m)
	c := server(t, &at)
	m.Request("write", "POST /v1/like", 200, time.Second) // before the first reading: not in the view
	m.Flushed("write", 500, time.Second, nil)
	old := read(t, c)

	for range 98 {
		m.Request("write", "POST /v1/like", 200, 1500*time.Microsecond)
	}
	m.Request("write", "DELETE /v1/like", 503, 40*time.Millisecond)
	m.Request("write", "POST /v1/likes:batch", 400, 40*time.Millisecond)
	m.Request("read", "GET /v1/count", 200, 700*time.Microsecond)
	m.Request("read", "POST /v1/has_liked", 200, 700*time.Microsecond)
	m.Flushed("write", 60, 4*time.Millisecond, nil)
	answer(m, 60, likes.Likes, likes.Set, nil)
	answer(m, 2, likes.Likes, likes.Set, likes.ErasedError(1))
	answer(m, 20, likes.Likes, likes.Clear, nil)
	m.Answered([]likes.Mutation{{Op: likes.Clear, Edge: likes.Edge{Counter: likes.Likes}}}, []likes.Result{{Outcome: likes.Unchanged}})
	m.Flushed("write", 20, 4*time.Millisecond, likes.Errorf(likes.ErrUncertain, "lost"))
	m.Flushed("replay", 100, 4*time.Millisecond, nil)
	now := read(t, c)
	now.at = old.at.Add(2 * time.Second)

	v := Between(old, now)
	require.InDelta(t, 30, v.Likes, 0.001, "failed likes are not counted")
	require.InDelta(t, 10, v.Unlikes, 0.001, "nor are unlikes that change nothing")
	require.InDelta(t, 50, v.Replays, 0.001)
	require.InDelta(t, 50, v.Writes, 0.001)
	require.InDelta(t, 1, v.Reads, 0.001)
	require.InDelta(t, 0.5, v.Errors, 0.001)
	require.InDelta(t, 0.5, v.Refused, 0.001)
	require.InDelta(t, 1, v.Commits, 0.001)
	require.InDelta(t, 80, *v.Batch, 0.001)
	require.InDelta(t, 0.5, v.FailedCommits, 0.001)
	require.InDelta(t, 7, v.Queued, 0.001)
	// Half of the 98 writes between 1 and 2 ms are below 1.5; the 99th of 100 is
	// the first of two between 30 and 50.
	require.InDelta(t, 1.51, *v.WriteLatency.P50, 0.011)
	require.InDelta(t, 40, *v.WriteLatency.P99, 0.001)
	require.InDelta(t, 0.75, *v.ReadLatency.P50, 0.001)
}

func TestTheModeAndWhoIsAway(t *testing.T) {
	var at atomic.Pointer[telemetry.Metrics]
	m := newMetrics(0)
	at.Store(m)
	c := server(t, &at)
	old := read(t, c)
	v := Between(old, old)
	require.Zero(t, v.Mode, "it does not say")
	require.Empty(t, v.Away)
	m.Modes(func() breaker.Status {
		return breaker.Status{Mode: breaker.CacheOnly, Spooled: 12, Backends: []breaker.BackendStatus{{Name: "replica"}, {Name: "redis", Up: true}, {Name: "postgres"}}}
	})
	v = Between(old, read(t, c))
	require.Equal(t, 4, v.Mode)
	require.Equal(t, []string{"postgres", "replica"}, v.Away)
	require.InDelta(t, 12, v.Spooled, 0)
}

// TestTheLagOfALog: windows are transactions, appends are none.
func TestTheLagOfALog(t *testing.T) {
	var at atomic.Pointer[telemetry.Metrics]
	m := newMetrics(0)
	at.Store(m)
	c := server(t, &at)
	m.Gauge("likectl_log_lag_records", "Records.", func() float64 { return 12 })
	m.Gauge("likectl_log_lag_seconds", "Age.", func() float64 { return 3 })
	old := read(t, c)
	m.LogWatched(4*time.Second, nil)
	m.Flushed("append", 30, time.Millisecond, nil)
	m.Flushed("write", 10, 40*time.Millisecond, nil)
	answer(m, 25, likes.Likes, likes.Set, nil)
	answer(m, 10, likes.Views, likes.Add, nil)
	answer(m, 5, likes.Shares, likes.Add, nil)
	m.LogWindow(1, 90, 80, 40*time.Millisecond, nil)
	m.LogWindow(1, 90, 0, time.Millisecond, likes.Errorf(likes.ErrFenced, "another has it"))
	m.LogWindow(0, 90, 0, time.Millisecond, likes.Errorf(likes.ErrUnavailable, "away"))
	now := read(t, c)
	now.at = old.at.Add(time.Second)
	v := Between(old, now)
	require.InDelta(t, 25, v.Likes, 0.001, "views and shares are not likes")
	require.InDelta(t, 2, v.Commits, 0.001)
	require.InDelta(t, 50, *v.Batch, 0.001)
	require.InDelta(t, 40, *v.CommitLatency.P50, 0.001)
	require.InDelta(t, 1, v.FailedCommits, 0.001, "who has the fenced one commits it")
	require.InDelta(t, 12, v.Lag, 0.001)
	require.InDelta(t, 3, v.LagSeconds, 0.001)
	require.InDelta(t, 4, v.Told, 0.001)
}

func TestNothingHappened(t *testing.T) {
	var at atomic.Pointer[telemetry.Metrics]
	at.Store(newMetrics(0))
	c := server(t, &at)
	v := Between(read(t, c), read(t, c))
	require.Zero(t, v.Writes)
	require.Nil(t, v.WriteLatency.P99)
	require.Nil(t, v.Batch)
	_, err := json.Marshal(v)
	require.NoError(t, err)
}

func TestAServerThatWasStartedAnewHasNoNegativeRates(t *testing.T) {
	var at atomic.Pointer[telemetry.Metrics]
	m := newMetrics(0)
	at.Store(m)
	c := server(t, &at)
	for range 100 {
		m.Request("write", "POST /v1/like", 200, time.Millisecond)
		m.Flushed("write", 10, time.Millisecond, likes.Errorf(likes.ErrUnavailable, "away"))
	}
	old := read(t, c)
	m = newMetrics(0)
	at.Store(m)
	m.Request("write", "POST /v1/like", 200, time.Millisecond)
	m.Flushed("write", 10, time.Millisecond, likes.Errorf(likes.ErrUnavailable, "away"))
	now := read(t, c)
	now.at = old.at.Add(time.Second)
	v := Between(old, now)
	require.InDelta(t, 1, v.Writes, 0.001)
	require.InDelta(t, 0, v.Likes, 0.001)
	require.InDelta(t, 1, v.FailedCommits, 0.001)
}

func TestQuantiles(t *testing.T) {
	require.True(t, math.IsNaN(histogram{}.quantile(0.5)))
	h := histogram{count: 4, buckets: map[float64]float64{1: 0, 2: 2, 4: 3, math.Inf(1): 4}}
	for q, want := range map[float64]float64{0.25: 1.5, 0.5: 2, 0.75: 4, 1: 4} {
		require.InDelta(t, want, h.quantile(q), 1e-9, q)
	}
}

func TestOtherServersAreRefused(t *testing.T) {
	for body, want := range map[string]string{
		"up 1\n":             "not likectl metrics",
		"<html>hello":        "read the metrics",
		"a{b=\"c\"} seven\n": "read the metrics",
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/plain; version=0.0.4")
			_, _ = w.Write([]byte(body))
		}))
		c := NewClient(s.URL)
		_, err := c.Read(t.Context())
		require.ErrorContains(t, err, want)
		require.ErrorIs(t, err, likes.ErrUnavailable)
		c.Close()
		s.Close()
		_, err = c.Read(t.Context())
		require.ErrorIs(t, err, likes.ErrUnavailable)
		c.Close()
	}
	s := httptest.NewServer(http.NotFoundHandler())
	defer s.Close()
	c := NewClient(s.URL)
	defer c.Close()
	_, err := c.Read(t.Context())
	require.ErrorContains(t, err, "404")
}
