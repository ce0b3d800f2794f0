package admission

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newGate(tb testing.TB, limit int, wait time.Duration) *Gate {
	tb.Helper()
	g, err := New(limit, wait)
	require.NoError(tb, err)
	return g
}

func TestNew_RefusesWhatBoundsNothing(t *testing.T) {
	for _, c := range []struct {
		limit int
		wait  time.Duration
	}{{0, time.Second}, {-1, time.Second}, {1, 0}, {1, -1}} {
		_, err := New(c.limit, c.wait)
		require.ErrorIs(t, err, likes.ErrInvalid)
	}
}

func TestGate_ServesAShortLineInOrder(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g := newGate(t, 1, time.Second)
		require.NoError(t, g.Enter(t.Context()))
		turns := make(chan int, 3)
		for i := range 3 {
			go func() {
				if g.Enter(t.Context()) == nil {
					turns <- i
				}
			}()
			time.Sleep(100 * time.Millisecond)
		}
		for i := range 3 {
			g.Leave()
			require.Equal(t, i, <-turns)
		}
	})
}

func TestGate_ServesALongLineFromItsEndAndRefusesWhoHasWaitedTooLong(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g := newGate(t, 1, time.Second)
		require.NoError(t, g.Enter(t.Context()))
		type turn struct {
			who int
			err error
			at  time.Duration
		}
		began, turns := time.Now(), make(chan turn, 3)
		for i := range 3 {
			go func() {
				err := g.Enter(t.Context())
				turns <- turn{i, err, time.Since(began)}
			}()
			time.Sleep(200 * time.Millisecond)
		}
		require.Equal(t, 3, g.Waiting())
		g.Leave()
		require.Equal(t, turn{2, nil, 600 * time.Millisecond}, <-turns)
		g.Leave()
		require.Equal(t, turn{1, nil, 600 * time.Millisecond}, <-turns)
		last := <-turns
		require.ErrorIs(t, last.err, likes.ErrOverloaded)
		require.Equal(t, time.Second, last.at)
		require.Zero(t, g.Waiting())
		g.Leave()
		require.NoError(t, g.Enter(t.Context()), "its place is free again")
	})
}

func TestGate_AnEndedContextEndsTheWait(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g := newGate(t, 1, time.Hour)
		require.NoError(t, g.Enter(t.Context()))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.ErrorIs(t, g.Enter(ctx), likes.ErrOverloaded)
		g.Leave()
		require.NoError(t, g.Enter(t.Context()))
	})
}

// TestGate_NeverLetsMoreIn uses random callers, some of which time out just as they are admitted. The limit must hold,
// and no slot may leak.
func TestGate_NeverLetsMoreIn(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		const limit = 3
		g := newGate(t, limit, 5*time.Millisecond)
		var in, served, refused atomic.Int64
		var all sync.WaitGroup
		for i := range 500 {
			all.Go(func() {
				r := rand.New(rand.NewPCG(1, uint64(i)))
				time.Sleep(time.Duration(r.IntN(200)) * time.Millisecond)
				if g.Enter(t.Context()) != nil {
					refused.Add(1)
					return
				}
				require.LessOrEqual(t, in.Add(1), int64(limit))
				time.Sleep(time.Duration(r.IntN(5)) * time.Millisecond)
				in.Add(-1)
				served.Add(1)
				g.Leave()
			})
		}
		all.Wait()
		require.EqualValues(t, 500, served.Load()+refused.Load())
		require.NotZero(t, refused.Load())
		for range limit {
			require.NoError(t, g.Enter(t.Context()))
		}
		require.ErrorIs(t, g.Enter(t.Context()), likes.ErrOverloaded)
	})
}
