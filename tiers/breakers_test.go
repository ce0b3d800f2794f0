package tiers

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/api/telemetry"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

// TestOneLateProbeAtTheStart: a backend that responded at startup may miss its first probe. One that never responded
// is down.
func TestOneLateProbeAtTheStart(t *testing.T) {
	for _, opened := range []bool{true, false} {
		tier := &Tier{log: slog.New(slog.DiscardHandler)}
		b, err := tier.guard(breaker.BackendConfig{
			Name: "kafka", Role: breaker.Log, Means: "nothing is counted", Policy: breaker.KafkaPolicy(),
			Probe: func(context.Context) error { return errors.New("no answer in time") },
		})
		require.NoError(t, err)
		if opened {
			markHealthy(t.Context(), b)
		}
		l, err := breaker.StartMonitor(t.Context(), breaker.MonitorConfig{Settle: breaker.Settle, Log: tier.log}, tier.Backends...)
		require.NoError(t, err)
		require.Equal(t, opened, b.Up())
		require.NoError(t, l.Close(t.Context()))
	}
}

func TestAStandbyDoesNotClaimToSpoolLikes(t *testing.T) {
	tier := &Tier{log: slog.New(slog.DiscardHandler)}
	tier.SetRole(Standby)
	_, err := tier.guard(breaker.BackendConfig{
		Name: "kafka", Role: breaker.Log, Means: "likes are spooled", Policy: breaker.KafkaPolicy(),
		Probe: func(context.Context) error { return errors.New("no answer in time") },
	})
	require.NoError(t, err)
	l, err := breaker.StartMonitor(t.Context(), breaker.MonitorConfig{Settle: breaker.Settle, Log: tier.log}, tier.Backends...)
	require.NoError(t, err)

	require.Contains(t, l.Status().Backends[0].Means, "does not serve")
	require.EqualError(t, tier.Backends[0].Cause(), "probe: no answer in time")
	tier.SetRole(Alone)
	require.Equal(t, "likes are spooled", l.Status().Backends[0].Means)
	require.NoError(t, l.Close(t.Context()))
}

// writable is a database that takes writes, unless it is down.
type writable struct{ away atomic.Bool }

func (w *writable) ProbeWrite(context.Context) error {
	if w.away.Load() {
		return likes.Errorf(likes.ErrUnavailable, "connection refused")
	}
	return nil
}

// TestADatabaseThatComesBack counts as down exactly while it is, despite a recent successful write and despite
// constant retries.
func TestADatabaseThatComesBack(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		tier := &Tier{log: slog.New(slog.DiscardHandler)}
		db := &writable{}
		guard, done, err := tier.guardDatabase(db, breaker.BackendConfig{Name: "postgres", Means: "nothing is counted"})
		require.NoError(t, err)
		l, err := breaker.StartMonitor(t.Context(), breaker.MonitorConfig{Settle: breaker.Settle, Log: tier.log}, tier.Backends...)
		require.NoError(t, err)
		defer func() { require.NoError(t, l.Close(t.Context())) }()

		db.away.Store(true)
		for guard.Up() { // reads alone find out
			require.Error(t, guard.Do(t.Context(), db.ProbeWrite))
		}
		try := func() { done(guard.Do(t.Context(), db.ProbeWrite)) }
		for range 600 {
			time.Sleep(100 * time.Millisecond)
			require.False(t, guard.Up())
			try()
		}
		db.away.Store(false)
		for back := time.Now(); !guard.Up(); try() {
			require.Less(t, time.Since(back), 2*time.Second)
			time.Sleep(100 * time.Millisecond)
		}
	})
}

// TestAStoreThatCommitsIsNotAway: a store that still commits is up, however late its pings are. Pings matter only once
// commits stop.
func TestAStoreThatCommitsIsNotAway(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		tier := &Tier{log: slog.New(slog.DiscardHandler), stores: Stores{Engine: Postgres}}
		committed, err := tier.watchStore(&writable{}, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, nil)
		require.NoError(t, err)
		committed("issue", 1, 0, nil)
		l, err := breaker.StartMonitor(t.Context(), breaker.MonitorConfig{Settle: breaker.Settle, Log: tier.log}, tier.Backends...)
		require.NoError(t, err)
		defer func() { require.NoError(t, l.Close(t.Context())) }()
		for range 20 {
			time.Sleep(skipPingFor / 2)
			require.True(t, tier.Backends[0].Up())
			committed("issue", 1, 0, nil)
		}
		time.Sleep(skipPingFor + 2*time.Second)
		require.False(t, tier.Backends[0].Up())
	})
}

// Tier 1 serves in full or, without its store, not at all.
func TestModeFollowsTheBackends(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var gone atomic.Bool
		var log bytes.Buffer
		tier := &Tier{log: slog.New(slog.NewTextHandler(&log, nil))}
		require.NoError(t, tier.watch("postgres", withoutStore, func(context.Context) error {
			if gone.Load() {
				return errors.New("gone")
			}
			return nil
		}))
		require.NoError(t, tier.watch("writes", withoutWrites, func(context.Context) error { return nil }))
		metrics := telemetry.New()
		l, err := breaker.StartMonitor(t.Context(), breaker.MonitorConfig{Settle: breaker.Settle, Log: tier.log}, tier.Backends...)
		require.NoError(t, err)
		metrics.Modes(l.Status)
		shown := func() string {
			rec := httptest.NewRecorder()
			metrics.Handler().ServeHTTP(rec, httptest.NewRequest("GET", "/metrics", nil))
			return rec.Body.String()
		}
		require.Contains(t, shown(), "likectl_mode 1\n")
		require.True(t, l.Status().Ready())
		gone.Store(true)
		time.Sleep(time.Second) // one failed probe is enough
		require.Contains(t, shown(), "likectl_mode 4\n")
		require.Contains(t, shown(), `likectl_backend_up{backend="postgres"} 0`)
		require.False(t, l.Status().Ready("writes"))
		gone.Store(false)
		time.Sleep(3 * time.Second)
		require.Contains(t, shown(), "likectl_mode 1\n")
		require.NoError(t, l.Close(t.Context()))
		require.Equal(t, 1, strings.Count(log.String(), "backend is down"))
	})
}

func TestTheBreakerWaitsForTheConfiguredStatementTimeout(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		tier := &Tier{}
		tier.cfg.Postgres.StatementTimeout = 20 * time.Second
		guard, _, err := tier.guardDatabase(&writable{}, breaker.BackendConfig{Name: "postgres", Means: "much"})
		require.NoError(t, err)
		require.NoError(t, guard.Do(t.Context(), func(ctx context.Context) error { return retry.Sleep(ctx, 19*time.Second) }))
		require.Error(t, guard.Do(t.Context(), func(ctx context.Context) error { return retry.Sleep(ctx, 30*time.Second) }))
	})
}
