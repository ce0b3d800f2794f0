package fleet

import (
	"context"
	"sync"
	"testing"
	"time"

	"likectl/pkg/base/retry"
)

// Traffic is a group of clients that run in the background, until Stop or the end of the test.
type Traffic struct {
	ctx     context.Context
	cancel  context.CancelFunc
	clients sync.WaitGroup
}

// NewTraffic returns a group without clients.
func NewTraffic(tb testing.TB) *Traffic {
	ctx, cancel := context.WithCancel(tb.Context())
	t := &Traffic{ctx: ctx, cancel: cancel}
	tb.Cleanup(t.Stop)
	return t
}

// Repeat starts a client that pauses before each step. n counts its steps from 0.
func (t *Traffic) Repeat(pause time.Duration, step func(n int)) {
	t.clients.Go(func() {
		for n := 0; retry.Sleep(t.ctx, pause) == nil; n++ {
			step(n)
		}
	})
}

// Context ends with Stop. Use it only for reads, because a canceled write has an unknown outcome.
func (t *Traffic) Context() context.Context { return t.ctx }

// Stop ends the clients, and waits for their current steps.
func (t *Traffic) Stop() {
	t.cancel()
	t.clients.Wait()
}
