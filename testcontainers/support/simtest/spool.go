package simtest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
)

var (
	_ spool.Queue     = (*Spool)(nil)
	_ breaker.Breaker = (*Breaker)(nil)
)

// Spool simulates one machine's spool, which survives process restarts. The zero value is empty.
type Spool struct {
	mu   sync.Mutex
	node *Node
	all  []likes.Mutation
}

// Use assigns the spool to a process, and locks out earlier ones.
func (s *Spool) Use(k *Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.node = k
}

// user returns the process that uses the spool.
func (s *Spool) user() *Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.node
}

// gone says whether a process uses the spool no more; s.mu is held.
func (s *Spool) gone(k *Node) bool { return s.node != k || k.Dead.Load() }

// Append implements [spool.Queue].
func (s *Spool) Append(_ context.Context, ms []likes.Mutation) error {
	k := s.user()
	k.Pause("write")
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gone(k) {
		return Down("the process")
	}
	s.all = append(s.all, ms...)
	k.world.Say("%s spools %d operations", k.Name, len(ms))
	return nil
}

// Drain implements [spool.Queue].
func (s *Spool) Drain(ctx context.Context, limit int, apply spool.ApplyFunc) (int, error) {
	k, ms := s.user(), s.All()
	ms = ms[:min(limit, len(ms))]
	for _, r := range apply(ctx, ms) {
		if r.Err != nil {
			return 0, r.Err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gone(k) { // applied, and the next process will do so again
		return 0, Down("the process")
	}
	s.all = s.all[len(ms):]
	return len(ms), nil
}

// Latest implements [spool.Queue].
func (s *Spool) Latest(e likes.Edge) (newest likes.Mutation, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.all {
		if m.Edge == e && m.Fixed > newest.Fixed {
			newest, ok = m, true
		}
	}
	return newest, ok
}

// All returns what is in the spool.
func (s *Spool) All() []likes.Mutation {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.all)
}

// Len implements [spool.Queue].
func (s *Spool) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.all)
}

// Breaker simulates a circuit breaker with a timeout.
type Breaker struct {
	Limit time.Duration
	mu    sync.Mutex
	until time.Time
}

// Up implements [breaker.Breaker].
func (g *Breaker) Up() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !time.Now().Before(g.until)
}

// Do implements [breaker.Breaker].
func (g *Breaker) Do(ctx context.Context, step func(context.Context) error) error {
	if !g.Up() {
		return Down("the backend")
	}
	ctx, cancel := context.WithTimeout(ctx, g.Limit)
	defer cancel()
	err := step(ctx)
	if errors.Is(err, likes.ErrUnavailable) && !errors.Is(err, errOneNode) {
		g.mu.Lock()
		g.until = time.Now().Add(300 * time.Millisecond)
		g.mu.Unlock()
	}
	return err
}
