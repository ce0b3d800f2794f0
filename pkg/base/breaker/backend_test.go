package breaker_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

var (
	errAway  = likes.Errorf(likes.ErrUnavailable, "connection refused")
	errOther = errors.New("an answer that is an error")
)

// server is a fake backend that the test controls.
type server struct {
	mu     sync.Mutex
	err    error
	probes int
}

func (s *server) set(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
}

func (s *server) probe(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.probes++
	return s.err
}

func (s *server) probed() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.probes
}

func newBackend(t *testing.T, name string, role breaker.Role, probe func(context.Context) error, change ...func(*breaker.BackendConfig)) *breaker.Backend {
	t.Helper()
	cfg := breaker.BackendConfig{Name: name, Role: role, Means: "less than all", Policy: breaker.CounterDBPolicy(), Probe: probe}
	for _, c := range change {
		c(&cfg)
	}
	b, err := breaker.NewBackend(cfg)
	require.NoError(t, err)
	return b
}

func ends(err error) func(context.Context) error { return func(context.Context) error { return err } }

func TestBackend_OpensAfterFailuresInARowAndSaysWhatItMeans(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var s server
		b := newBackend(t, "postgres", breaker.Primary, s.probe)
		start(t, b)
		for _, fine := range []error{nil, errOther, likes.ErrOverloaded, likes.ErrInvalid, likes.ErrFenced} {
			require.Equal(t, errAway, b.Do(t.Context(), ends(errAway)))
			require.Equal(t, errAway, b.Do(t.Context(), ends(errAway)))
			require.Equal(t, fine, b.Do(t.Context(), ends(fine)), "every answer ends the row")
		}
		require.True(t, b.Up())
		require.NoError(t, b.Err())
		for range 3 {
			require.Equal(t, errAway, b.Do(t.Context(), ends(errAway)))
		}
		require.False(t, b.Up())
		err := b.Do(t.Context(), func(context.Context) error { panic("it is asked") })
		require.ErrorIs(t, err, likes.ErrUnavailable)
		require.Equal(t, b.Err(), err)
		require.True(t, breaker.Refused(err))
		require.False(t, breaker.Refused(errAway), "that one was asked")
		require.EqualError(t, err, "postgres is down since 2000-01-01T00:00:00Z: less than all: connection refused")
	})
}

func TestBackend_OnlyProbesFindOutThatItIsBack(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var s server
		b := newBackend(t, "postgres", breaker.Primary, s.probe)
		start(t, b)
		s.set(errOther) // any probe error counts as a failure
		asked := 0
		for range 3000 {
			time.Sleep(10 * time.Millisecond)
			if b.Do(t.Context(), func(context.Context) error { asked++; return errAway }) == nil {
				t.Fatal("nobody said that it is back")
			}
		}
		require.Equal(t, 3, asked, "in 30 s no user's step paid for finding out")
		require.InDelta(t, 300, s.probed(), 20)
		s.set(nil)
		back := time.Now()
		for !b.Up() {
			time.Sleep(10 * time.Millisecond)
		}
		require.Less(t, time.Since(back), 1300*time.Millisecond)
		require.NoError(t, b.Do(t.Context(), ends(nil)))
	})
}

func TestBackend_AnIdleProcessKnowsTooAndAHangingProbeCostsOneGoroutine(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var hang atomic.Bool
		var running, most atomic.Int64
		release := make(chan struct{})
		b := newBackend(t, "deaf", breaker.Cache, func(context.Context) error {
			if n := running.Add(1); n > most.Load() {
				most.Store(n)
			}
			defer running.Add(-1)
			if hang.Load() {
				<-release
			}
			return nil
		})
		start(t, b)
		hang.Store(true)
		time.Sleep(4 * time.Second)
		require.False(t, b.Up())
		require.ErrorContains(t, b.Err(), "timed out")
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, most.Load())
		hang.Store(false)
		close(release)
		time.Sleep(1300 * time.Millisecond)
		require.True(t, b.Up())
	})
}

func TestBackend_APanicIsAFailureOfTheProbeAndOfTheStep(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		b := newBackend(t, "broken", breaker.Cache, func(context.Context) error { panic("nil map") })
		start(t, b)
		require.ErrorContains(t, b.Err(), "nil map")
		b = newBackend(t, "fine", breaker.Cache, ends(nil))
		require.NoError(t, b.Do(t.Context(), ends(nil)))
		for range 3 {
			require.Panics(t, func() { _ = b.Do(t.Context(), func(context.Context) error { panic("ours") }) })
		}
		require.ErrorContains(t, b.Err(), "panicked")
	})
}

func TestBackend_OneThatNeverAnsweredIsAwayAtOnce(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		b := newBackend(t, "redis", breaker.Cache, ends(errAway))
		began := time.Now()
		l := start(t, b)
		require.False(t, b.Up())
		require.Equal(t, breaker.Full, l.Mode(), "exact without its cache")
		require.Equal(t, began, time.Now())
	})
}

func TestBackend_TheTimeoutIsUncertainAndTheCallersEndSaysNothing(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		hangs := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		b := newBackend(t, "redis", breaker.Cache, ends(nil), func(c *breaker.BackendConfig) { c.Policy = breaker.RedisPolicy() })
		start(t, b)
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		for range 100 {
			require.ErrorIs(t, b.Do(gone, hangs), context.Canceled)
			require.ErrorIs(t, b.Do(short, hangs), context.DeadlineExceeded)
		}
		require.True(t, b.Up())
		for range 5 {
			began := time.Now()
			err := b.Do(t.Context(), hangs)
			require.ErrorIs(t, err, likes.ErrUncertain)
			require.EqualError(t, err, "redis: no response within 50ms: context deadline exceeded")
			require.Equal(t, 50*time.Millisecond, time.Since(began))
		}
		require.False(t, b.Up())
	})
}

func TestNewBackend_OutOfRange(t *testing.T) {
	for want, change := range map[string]func(*breaker.BackendConfig){
		"a name":        func(c *breaker.BackendConfig) { c.Name = "" },
		"what it means": func(c *breaker.BackendConfig) { c.Means = "" },
		"a probe":       func(c *breaker.BackendConfig) { c.Probe = nil },
		"want one":      func(c *breaker.BackendConfig) { c.Role = breaker.Cache | breaker.Log },
		"timeout":       func(c *breaker.BackendConfig) { c.Policy.Timeout = 0 },
		"trip after":    func(c *breaker.BackendConfig) { c.Policy.TripAfter = 0 },
		"probe every":   func(c *breaker.BackendConfig) { c.Policy.ProbeEvery = -1 },
		"probe timeout": func(c *breaker.BackendConfig) { c.Policy.ProbeTimeout = 0 },
	} {
		cfg := breaker.BackendConfig{Name: "x", Role: breaker.Cache, Means: "m", Policy: breaker.RedisPolicy(), Probe: ends(nil)}
		change(&cfg)
		_, err := breaker.NewBackend(cfg)
		require.ErrorIs(t, err, likes.ErrInvalid, want)
		require.ErrorContains(t, err, want)
	}
}

// Measures the circuit breaker's overhead per call.
func BenchmarkBackend_Do(b *testing.B) {
	g, err := breaker.NewBackend(breaker.BackendConfig{Name: "x", Role: breaker.Cache, Means: "m", Policy: breaker.RedisPolicy(), Probe: ends(nil)})
	require.NoError(b, err)
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			_ = g.Do(b.Context(), ends(nil))
		}
	})
}

func TestBackend_ARefusalIsNeverUncertain(t *testing.T) {
	b := newBackend(t, "postgres", breaker.Primary, ends(errAway))
	for b.Up() {
		require.ErrorIs(t, b.Do(t.Context(), ends(likes.ErrUncertain)), likes.ErrUncertain)
	}
	require.ErrorIs(t, b.Err(), likes.ErrUnavailable)
	require.NotErrorIs(t, b.Err(), likes.ErrUncertain)
}

func TestBackend_OneNodeIsNamedAndOpensNoBreaker(t *testing.T) {
	since := time.Now()
	b := newBackend(t, "kafka", breaker.Log, ends(nil), func(c *breaker.BackendConfig) {
		c.NodesDown = func() map[string]time.Time { return map[string]time.Time{"broker-2": since} }
		c.NodeMeans = "its likes are spooled"
	})
	l, err := breaker.StartMonitor(t.Context(), breaker.MonitorConfig{Settle: breaker.Settle, Log: slog.New(slog.DiscardHandler)}, b)
	require.NoError(t, err)
	require.NoError(t, l.Close(t.Context()))
	for range 20 {
		require.ErrorIs(t, b.Do(t.Context(), ends(likes.Errorf(likes.ErrUnavailable, "append: %w", breaker.ErrOneNode))), breaker.ErrOneNode)
	}
	status := l.Status()
	require.True(t, b.Up())
	require.True(t, status.Ready())
	require.Equal(t, breaker.BackendStatus{Name: "kafka-broker-2", Since: since, Means: "its likes are spooled", Opened: 1}, status.Backends[1])
	status.Full = true
	require.False(t, status.Ready(), "its likes are refused")
}
