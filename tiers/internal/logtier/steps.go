package logtier

import (
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/near"
)

// steps remembers the clocks that this instance has given in stepping over one that was
// ahead of the time: an operation that has seen the same as another one, which nobody
// knows of yet, must not get the same clock.
type steps struct {
	newest atomic.Int64 // of all edges
	mu     sync.Mutex
	last   *near.Cache[likes.Edge, likes.Clock]
}

// maxSteps is how many edges are remembered: of far more than have operations under way
// whose edge's clock is ahead.
const maxSteps = 4096

func newSteps() (*steps, error) {
	last, err := near.New[likes.Edge](near.Config{Entries: maxSteps, Fresh: time.Minute}, func(a, b likes.Clock) bool { return a < b })
	return &steps{last: last}, err
}

// clock returns a clock for an operation on an edge: this one, of the present, if it is
// later than what was seen and no step's, or else the least of the instance that is.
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
