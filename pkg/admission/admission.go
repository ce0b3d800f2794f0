// Package admission bounds how much work a process does at once. Work beyond it waits
// for a while and is refused then.
//
// Why it waits, although a refusal at once would be cheaper for whoever asks: reading
// and refusing a request costs up to two thirds of serving one, so a server that refuses as
// fast as it is asked has nothing left to serve with at some multiple of what it
// carries. What waits here costs nothing, and a client has one request at a time on a
// connection: so many refusals a second as there are connections is the most there
// can be for a wait of a second.
//
// A line is served in order for as long as nobody in it has waited for half of that
// while. A longer one is served from the other end (adaptive LIFO; Maurer, Fail at
// Scale, ACM Queue 13.8, 2015): in order, everybody would wait for as long as anybody
// may, and be answered when most have given up; so most are answered as if there were
// no line, and those who are not would have been late either way.
package admission

import (
	"container/list"
	"context"
	"sync"
	"time"

	"likectl/pkg/likes"
)

// Gate lets a bounded number in. It is safe for concurrent use.
type Gate struct {
	limit   int
	maxWait time.Duration

	mu   sync.Mutex
	in   int
	line list.List // of *waiter; the newest is last
}

// waiter is who waits.
type waiter struct {
	since time.Time
	turn  chan struct{} // closed when he is in
}

// New returns a gate for so many at once, beyond which others wait for at most
// maxWait. It returns ErrInvalid if one is not more than 0.
func New(limit int, maxWait time.Duration) (*Gate, error) {
	switch {
	case limit < 1:
		return nil, likes.Errorf(likes.ErrInvalid, "%d at once, want at least 1", limit)
	case maxWait <= 0:
		return nil, likes.Errorf(likes.ErrInvalid, "a wait of %v, want more than 0", maxWait)
	}
	return &Gate{limit: limit, maxWait: maxWait}, nil
}

// Enter returns nil once the caller is in, who must Leave then, or ErrOverloaded when
// it has waited for too long or the context has ended.
func (g *Gate) Enter(ctx context.Context) error {
	g.mu.Lock()
	if g.in < g.limit {
		g.in++
		g.mu.Unlock()
		return nil
	}
	turn := make(chan struct{})
	place := g.line.PushBack(&waiter{since: time.Now(), turn: turn})
	g.mu.Unlock()
	patience := time.NewTimer(g.maxWait)
	defer patience.Stop()
	select {
	case <-turn:
		return nil
	case <-patience.C:
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	select {
	case <-turn: // just now
		return nil
	default:
	}
	g.line.Remove(place)
	return likes.Errorf(likes.ErrOverloaded, "%d requests are in flight and %d are queued; nothing was applied", g.in, g.line.Len())
}

// Leave makes room for the next one.
func (g *Gate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	next := g.line.Front()
	if next == nil {
		g.in--
		return
	}
	if oldest, _ := next.Value.(*waiter); time.Since(oldest.since) > g.maxWait/2 {
		next = g.line.Back()
	}
	w, _ := g.line.Remove(next).(*waiter)
	close(w.turn) // it takes the place of who leaves
}

// Waiting returns how many wait.
func (g *Gate) Waiting() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.line.Len()
}
