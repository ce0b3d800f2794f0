package logtier

import (
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/near"
)

// steps remembers the clocks that this instance assigned to get past a future
// clock. Two concurrent operations that see the same stored clock must still
// get different ones.
type steps struct {
	newest atomic.Int64 // of all edges
	mu     sync.Mutex
	last   *near.Cache[likes.Edge, likes.Clock]
}

// maxSteps limits the remembered edges, far above the number with future clocks and concurrent writes.
const maxSteps = 4096

func newSteps() (*steps, error) {
	last, err := near.New[likes.Edge](near.Config{Entries: maxSteps, Fresh: time.Minute}, func(a, b likes.Clock) bool { return a < b })
	return &steps{last: last}, err
}

// clock returns present, if that is later than seen and clear of earlier steps. Otherwise it returns
// this instance's lowest clock that meets both conditions.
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
