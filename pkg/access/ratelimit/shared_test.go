package ratelimit_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/ratelimit"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

// store is a fake shared store. It hangs, fails, or allows the call with 42 remaining.
type store struct {
	hangs bool
	err   error
	asked atomic.Int64
	last  ratelimit.Request
}

var _ ratelimit.Store = (*store)(nil)

func (s *store) Take(ctx context.Context, r ratelimit.Request) (ratelimit.Usage, error) {
	s.asked.Add(1)
	s.last = r
	if s.hangs {
		<-ctx.Done()
		return ratelimit.Usage{}, ctx.Err()
	}
	u := ratelimit.Usage{Allowed: true}
	for i := range r.Limits {
		u.Windows[i] = ratelimit.Standing{Remaining: 42, Reset: time.Minute}
	}
	return u, s.err
}

// shared returns a limiter on the store, and records of its decisions and log output.
func shared(t testing.TB, s ratelimit.Store, limits ...ratelimit.Limit) (l *ratelimit.Limiter, decided map[bool]int, log *bytes.Buffer) {
	t.Helper()
	decided, log = make(map[bool]int), new(bytes.Buffer)
	cfg := ratelimit.DefaultShared()
	cfg.Decided = func(shared bool) { decided[shared]++ }
	cfg.Log = slog.New(slog.NewTextHandler(log, nil))
	maker, err := ratelimit.NewShared(s, cfg)
	require.NoError(t, err)
	l, err = maker.New("like", 100, limits...)
	require.NoError(t, err)
	return l, decided, log
}

func TestTheStoreDecides(t *testing.T) {
	s := &store{}
	l, decided, _ := shared(t, s, ratelimit.Limit{Max: 1, Window: time.Minute}, ratelimit.Limit{Max: 9, Window: time.Hour})
	for range 3 { // more than the process would allow
		d := take(t, l, "a")
		require.True(t, d.Allowed)
		require.Equal(t, `"like-60";r=42;t=60, "like-3600";r=42;t=60`, string(d.AppendStatus(nil)))
		require.Equal(t, `"like-60";q=1;w=60, "like-3600";q=9;w=3600`, d.Policy())
	}
	require.False(t, s.last.Look)
	_, err := l.Look(t.Context(), "a")
	require.NoError(t, err)
	require.True(t, s.last.Look)
	require.Equal(t, map[bool]int{true: 4}, decided)
	require.NoError(t, l.SetLimits(ratelimit.Limit{Max: 7, Window: time.Hour}))
	take(t, l, "b")
	require.Equal(t, ratelimit.Request{Bucket: "like", Key: "b", Limits: []ratelimit.Limit{{Max: 7, Window: time.Hour}}}, s.last)
}

func TestWhileTheStoreIsAwayTheProcessDecides(t *testing.T) {
	for name, away := range map[string]*store{"no answer": {hangs: true}, "errors": {err: errors.New("refused")}} {
		bubbletest.Run(t, func(t *testing.T) {
			s := &store{}
			l, decided, log := shared(t, s, ratelimit.Limit{Max: 10, Window: time.Hour})
			for range 4 {
				take(t, l, "a")
			}
			s.hangs, s.err = away.hangs, away.err
			begun := time.Now()
			require.Equal(t, 6, allowed(t, l, "a"), "%s: it knows the 4 that it has let pass", name)
			for range 1000 {
				require.False(t, take(t, l, "a").Allowed)
			}
			require.LessOrEqual(t, time.Since(begun), 3*ratelimit.DefaultShared().Timeout, name)
			require.EqualValues(t, 4+3, s.asked.Load(), "%s: 3 failures, then the store is left alone", name)

			for range 5 { // one question each time finds that it is still away
				time.Sleep(ratelimit.DefaultShared().OpenFor + time.Millisecond)
				require.Zero(t, allowed(t, l, "a"), name)
				take(t, l, "a")
			}
			require.EqualValues(t, 4+3+5, s.asked.Load(), name)
			require.Equal(t, 1, strings.Count(log.String(), "each instance alone"), "%s: %s", name, log)

			s.hangs, s.err = false, nil
			time.Sleep(ratelimit.DefaultShared().OpenFor + time.Millisecond)
			before := decided[true]
			for range 20 {
				require.True(t, take(t, l, "a").Allowed, "%s: the store decides again", name)
			}
			require.Equal(t, before+20, decided[true])
			require.Equal(t, 1, strings.Count(log.String(), "among the instances again"), "%s: %s", name, log)
		})
	}
}

func TestWhoGoesAwayIsNoFailureOfTheStore(t *testing.T) {
	s := &store{hangs: true}
	l, _, log := shared(t, s, perMinute)
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	for range 10 {
		_, err := l.Take(gone, "a")
		require.NoError(t, err)
	}
	s.hangs = false
	d := take(t, l, "a")
	require.Equal(t, `"like-60";r=42;t=60`, string(d.AppendStatus(nil)))
	require.Empty(t, log.String())
}

func TestANilSharedCountsInTheProcess(t *testing.T) {
	var none *ratelimit.Shared
	l, err := none.New("like", 10, ratelimit.Limit{Max: 3, Window: time.Hour})
	require.NoError(t, err)
	require.Equal(t, 3, allowed(t, l, "a"))
	_, err = none.New("like", 0)
	require.ErrorIs(t, err, likes.ErrInvalid)
	for _, bad := range []ratelimit.SharedConfig{{}, {Timeout: time.Second}, {OpenFor: time.Second}, {Timeout: -1, OpenFor: time.Second}} {
		_, err := ratelimit.NewShared(&store{}, bad)
		require.ErrorIs(t, err, likes.ErrInvalid)
	}
}
