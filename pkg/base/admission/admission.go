// Package admission limits the requests in progress. Excess requests queue for
// a limited time and are then rejected.
//
// Rejecting excess requests immediately would be worse. Reading and rejecting a request costs up to two thirds as much
// as serving it, so clients that retry in a loop could use all the CPU. A queued request uses no CPU, and its client
// cannot send another request on the same connection. With a wait of one second, each connection causes at most one
// rejection per second.
//
// Writes wait in a [Queue], and reads at a [Gate], whose queue is normally FIFO. It becomes LIFO while its oldest
// request has waited for more than half of the maximum wait (adaptive LIFO; Maurer, Fail at Scale, ACM Queue 13.8, 2015).
// Under overload, FIFO would make every request slow. LIFO serves most of them promptly, and the rest would have been late anyway.
package admission

import (
	"container/list"
	"context"
	"sync"
	"time"

	"likectl/pkg/likes"
)

// Gate limits the number of concurrent requests. It is safe for concurrent use.
type Gate struct {
	limit   int
	maxWait time.Duration

	mu    sync.Mutex
	in    int
	queue list.List // queue of *waiter values, oldest first
}

// waiter is a queued request.
type waiter struct {
	since    time.Time
	admitted chan struct{} // closed when the request is admitted
}

// New returns a gate that admits up to limit requests at a time. Further requests wait for at most maxWait. New returns
// ErrInvalid unless both values are positive.
func New(limit int, maxWait time.Duration) (*Gate, error) {
	switch {
	case limit < 1:
		return nil, likes.Errorf(likes.ErrInvalid, "%d at once, want at least 1", limit)
	case maxWait <= 0:
		return nil, likes.Errorf(likes.ErrInvalid, "a wait of %v, want more than 0", maxWait)
	}
	return &Gate{limit: limit, maxWait: maxWait}, nil
}

// Enter waits until the request is admitted. It returns ErrOverloaded if the wait times out or the context ends. If
// Enter succeeds, the caller must call Leave when the request is done.
func (g *Gate) Enter(ctx context.Context) error {
	g.mu.Lock()
	if g.in < g.limit {
		g.in++
		g.mu.Unlock()
		return nil
	}
	admitted := make(chan struct{})
	place := g.queue.PushBack(&waiter{since: time.Now(), admitted: admitted})
	g.mu.Unlock()
	timeout := time.NewTimer(g.maxWait)
	defer timeout.Stop()
	select {
	case <-admitted:
		return nil
	case <-timeout.C:
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	select {
	case <-admitted: // admitted just as the wait ended
		return nil
	default:
	}
	g.queue.Remove(place)
	return likes.Errorf(likes.ErrOverloaded, "%d requests are in flight and %d are queued; nothing was applied", g.in, g.queue.Len())
}

// Leave marks an admitted request as done, and admits a queued request if there is one.
func (g *Gate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	next := g.queue.Front()
	if next == nil {
		g.in--
		return
	}
	if oldest, _ := next.Value.(*waiter); time.Since(oldest.since) > g.maxWait/2 {
		next = g.queue.Back()
	}
	w, _ := g.queue.Remove(next).(*waiter)
	close(w.admitted) // the waiter replaces the caller, so the number of admitted requests is unchanged
}

// Waiting returns the number of queued requests.
func (g *Gate) Waiting() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.queue.Len()
}
