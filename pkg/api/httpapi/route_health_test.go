package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

// ask calls a path of the health checks.
func ask(tb testing.TB, h http.Handler, path string) (int, string) {
	tb.Helper()
	rec, req := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
	h.ServeHTTP(rec, req)
	conforms(tb, req, rec)
	require.True(tb, json.Valid(rec.Body.Bytes()))
	require.Equal(tb, "no-store", rec.Header().Get("Cache-Control"))
	return rec.Code, rec.Body.String()
}

// backends returns a full set of backends. Those named in away are down.
func backends(t *testing.T, vital bool, away func(name string) bool) *breaker.Monitor {
	t.Helper()
	var all []*breaker.Backend
	for name, role := range map[string]breaker.Role{"postgres": breaker.Primary, "redis": breaker.Cache, "replica": breaker.Replica} {
		b, err := breaker.NewBackend(breaker.BackendConfig{
			Name: name, Role: role, Means: name + " means much", Vital: vital && role == breaker.Primary, Policy: breaker.CounterDBPolicy(),
			Probe: func(context.Context) error {
				if away(name) {
					return errors.New("dial 10.0.0.7: password=hunter2")
				}
				return nil
			},
		})
		require.NoError(t, err)
		all = append(all, b)
	}
	l, err := breaker.StartMonitor(t.Context(), breaker.MonitorConfig{Settle: breaker.Settle, Spool: pending(0), Log: slog.New(slog.DiscardHandler)}, all...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close(t.Context())) })
	return l
}

// pending is a spool with a given number of operations.
type pending int

func (p pending) Len() int            { return int(p) }
func (pending) Oldest() time.Duration { return 90 * time.Second }
func (p pending) Full() bool          { return p >= full }

// full is as many operations as fit.
const full = 7

func TestReadyz_NamesTheModeWhoIsAwayAndWhatItMeans(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var down atomic.Bool
		is := func(name string) bool { return down.Load() && name != "redis" }
		mux, can := NewAdmin(NewHealth(slog.New(slog.DiscardHandler), backends(t, true, is))), NewAdmin(NewHealth(slog.New(slog.DiscardHandler), backends(t, false, is)))

		code, body := ask(t, mux, "/readyz")
		require.Equal(t, 200, code)
		require.JSONEq(t, `{"status":"ready","mode":1,"since":"2000-01-01T00:00:00Z","dependencies":{
			"postgres":{"ok":true,"since":"2000-01-01T00:00:00Z"},"redis":{"ok":true,"since":"2000-01-01T00:00:00Z"},
			"replica":{"ok":true,"since":"2000-01-01T00:00:00Z"}}}`, body)

		down.Store(true)
		time.Sleep(5 * time.Second)
		code, body = ask(t, mux, "/readyz")
		require.Equal(t, 503, code)
		var got struct {
			Status       string
			Mode         int
			Since        time.Time
			Dependencies map[string]struct {
				OK    bool
				Since time.Time
				Means string
			}
		}
		require.NoError(t, json.Unmarshal([]byte(body), &got))
		require.Equal(t, "not_ready", got.Status)
		require.Equal(t, 4, got.Mode)
		require.WithinRange(t, got.Since, time.Now().Add(-5*time.Second), time.Now())
		p := got.Dependencies["postgres"]
		require.False(t, p.OK)
		require.Equal(t, "postgres means much", p.Means)
		require.WithinRange(t, p.Since, time.Now().Add(-5*time.Second), time.Now())
		require.True(t, got.Dependencies["redis"].OK)
		require.NotContains(t, body, "hunter2")
		code, _ = ask(t, mux, "/healthz")
		require.Equal(t, 200, code, "the process lives all the same")

		code, body = ask(t, can, "/readyz")
		require.Equal(t, 200, code, "one that can serve without it does")
		require.Contains(t, body, `{"status":"ready","mode":4,`)

		down.Store(false)
		time.Sleep(3 * time.Second)
		code, body = ask(t, mux, "/readyz")
		require.Equal(t, 200, code)
		require.Contains(t, body, `{"status":"ready","mode":1,`)
	})
}

func TestReadyz_WhatIsExcludedDoesNotCount(t *testing.T) {
	l := backends(t, true, func(string) bool { return true })
	mux := NewAdmin(NewHealth(slog.New(slog.DiscardHandler), l))
	for path, want := range map[string]int{
		"/readyz":                  503,
		"/readyz?exclude=redis":    503,
		"/readyz?exclude=postgres": 200,
		"/readyz?exclude=replica&exclude=postgres&x": 200,
		"/readyz?exclude=postgres,redis":             503,
		"/readyz?exclude=kafka":                      503,
		"/readyz?exclude=":                           503,
	} {
		code, body := ask(t, mux, path)
		require.Equal(t, want, code, path)
		require.Contains(t, body, `"mode":5,`)
		require.Contains(t, body, `"postgres":{"ok":false,`)
	}
}

func TestReadyz_ASpoolThatIsNotEmptyIsNamed(t *testing.T) {
	l, err := breaker.StartMonitor(t.Context(), breaker.MonitorConfig{Settle: breaker.Settle, Spool: pending(3), Log: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer func() { require.NoError(t, l.Close(t.Context())) }()
	code, body := ask(t, NewAdmin(NewHealth(slog.New(slog.DiscardHandler), l)), "/readyz")
	require.Equal(t, 200, code)
	require.Contains(t, body, `"spool":{"operations":3,"oldest_seconds":90}`)
}

// A full spool affects readiness only while the instance needs the spool.
func TestReadyz_AFullSpoolCountsWhileItIsNeeded(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var down atomic.Bool
		b, err := breaker.NewBackend(breaker.BackendConfig{
			Name: "postgres", Role: breaker.Primary, Means: "much", Policy: breaker.CounterDBPolicy(),
			Probe: func(context.Context) error {
				if down.Load() {
					return errors.New("away")
				}
				return nil
			},
		})
		require.NoError(t, err)
		for n, want := range map[pending]int{full - 1: 200, full: 503} {
			down.Store(false)
			l, err := breaker.StartMonitor(t.Context(), breaker.MonitorConfig{Settle: breaker.Settle, Spool: n, Log: slog.New(slog.DiscardHandler)}, b)
			require.NoError(t, err)
			mux := NewAdmin(NewHealth(slog.New(slog.DiscardHandler), l))
			code, body := ask(t, mux, "/readyz")
			require.Equal(t, 200, code)
			require.Equal(t, n == full, strings.Contains(body, `"oldest_seconds":90,"full":true}`), body)
			down.Store(true)
			time.Sleep(5 * time.Second)
			code, _ = ask(t, mux, "/readyz")
			require.Equal(t, want, code)
			code, _ = ask(t, mux, "/readyz?exclude=spool")
			require.Equal(t, 200, code)
			down.Store(false)
			time.Sleep(5 * time.Second)
			code, _ = ask(t, mux, "/readyz")
			require.Equal(t, 200, code)
			require.NoError(t, l.Close(t.Context()))
		}
	})
}

func TestLikeMode_IsOnEveryAnswerWhileDegraded(t *testing.T) {
	for away, want := range map[string]string{"": "", "redis": "", "postgres": "2"} {
		l := backends(t, false, func(name string) bool { return name == away })
		f := newFixture(t, func(c *Config) { c.Health = NewHealth(c.Logger, l) })
		for _, a := range []answer{
			f.like("POST", 1, "1"),
			f.do(f.request("GET", "/v1/count?item_id=1&item_type=post", "", "")),
			f.do(f.request("GET", "/v1/has_liked?item_ids=1&item_type=post", "", f.token(1, auth.User))),
			f.do(f.request("POST", "/v1/like", "{", f.token(1, auth.User))),
			f.do(f.request("GET", "/nowhere", "", "")),
		} {
			require.Equal(t, want, a.header.Get("Like-Mode"), "%s away: %s", away, a.raw)
		}
		f.service.fault = func(int) error { return likes.ErrUnavailable }
		a := f.do(f.request("POST", "/v1/like", goodLike, f.token(1, auth.User)))
		require.Equal(t, 503, a.status)
		require.Equal(t, want, a.header.Get("Like-Mode"))
	}
}

// TestReadyz_WhileStopping: the instance is not ready, regardless of its backends, and its mode is unchanged.
func TestReadyz_WhileStopping(t *testing.T) {
	h := NewHealth(slog.New(slog.DiscardHandler), backends(t, true, func(string) bool { return false }))
	mux := NewAdmin(h)
	code, _ := ask(t, mux, "/readyz")
	require.Equal(t, 200, code)
	h.Stopping()
	for _, path := range []string{"/readyz", "/readyz?exclude=postgres"} {
		code, body := ask(t, mux, path)
		require.Equal(t, 503, code)
		require.Contains(t, body, `{"status":"not_ready","mode":1,`)
		require.NotContains(t, body, `"ok":false`)
	}
	code, _ = ask(t, mux, "/healthz")
	require.Equal(t, 200, code)
	require.Equal(t, breaker.Full, h.Mode())
}
