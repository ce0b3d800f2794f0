package spool_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
)

// TestReplay: nothing is applied while the other side is down, all of it, in steps, when it is there, and after an
// error it goes on at the next round.
func TestReplay(t *testing.T) {
	t.Parallel()
	s, _ := newSpool(t)
	const n = likes.MaxApply + 200
	var ms []likes.Mutation
	for i := range n {
		ms = append(ms, view(i))
	}
	require.NoError(t, s.Append(t.Context(), ms[:likes.MaxApply]))
	require.NoError(t, s.Append(t.Context(), ms[likes.MaxApply:]))

	var up, fails atomic.Bool
	looked, told := make(chan struct{}), make(chan int)
	var a taker
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		spool.Replay(ctx, s, time.Millisecond, func() bool {
			select {
			case looked <- struct{}{}:
			case <-ctx.Done():
			}
			return up.Load()
		}, func(ctx context.Context, ms []likes.Mutation) []likes.Result {
			if fails.Load() {
				out := make([]likes.Result, len(ms))
				for i := range out {
					out[i].Err = likes.Errorf(likes.ErrUnavailable, "away again")
				}
				return out
			}
			return a.apply(ctx, ms)
		}, func(n int, err error) {
			if err != nil {
				n = -1
			}
			select {
			case told <- n:
			case <-ctx.Done():
			}
		})
	}()
	limit := time.After(time.Minute)
	next := func() (n int, step bool) { // the next look, or step
		select {
		case <-looked:
			return 0, false
		case n = <-told:
			return n, true
		case <-limit:
			require.Fail(t, "nothing happens")
			return 0, false
		}
	}
	for range 3 {
		_, step := next()
		require.False(t, step, "the other side is away")
	}
	require.Equal(t, n, s.Len())
	steps := func() int {
		for {
			if n, step := next(); step {
				return n
			}
		}
	}
	fails.Store(true)
	up.Store(true)
	require.Equal(t, -1, steps())
	require.Equal(t, -1, steps(), "and once more in the next round")
	require.Equal(t, n, s.Len())
	fails.Store(false)
	for got := steps(); got != likes.MaxApply; got = steps() {
		require.Equal(t, -1, got)
	}
	require.Equal(t, n-likes.MaxApply, steps())
	require.Equal(t, ms, a.got)
	require.Zero(t, s.Len())
	stop()
	<-done
}
