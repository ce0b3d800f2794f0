package logtier

import (
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/near"
)

// steps handles edges whose stored clock is in the future. An operation on such an edge gets a clock just above the
// stored one. steps remembers these assigned clocks, so that two concurrent operations never get the same clock.
type steps struct {
	newest atomic.Int64 // the highest future clock assigned to any edge
	mu     sync.Mutex
	last   *near.Cache[likes.Edge, likes.Clock]
}

// maxSteps is the maximum number of edges that steps remembers. Far fewer edges have both a future clock and concurrent writes.
const maxSteps = 4096

func newSteps() (*steps, error) {
	last, err := near.New[likes.Edge](near.Config{Entries: maxSteps, Fresh: time.Minute}, func(a, b likes.Clock) bool { return a < b })
	return &steps{last: last}, err
}

// clock returns the clock for a new operation on e. The result is greater than seen, and greater than any clock
// remembered for e. It equals present if possible. Otherwise it is this instance's lowest clock that meets both
// conditions.
func (s *steps) clock(e likes.Edge, present, seen likes.Clock, instance uint16) likes.Clock {
	if present > seen && int64(present) > s.newest.Load() {
		return present
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if last, _, ok := s.last.Last(e); ok {
		seen = max(seen, last)
	}
	if present > seen {
		return present
	}
	c := likes.ClockAt(seen.Next().Time(), instance)
	s.last.Offer(e, c, time.Now())
	raise(&s.newest, int64(c))
	return c
}
