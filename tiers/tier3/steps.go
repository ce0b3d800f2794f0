package tier3

import (
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
)

// steps assigns timestamps for edges whose stored timestamp is in the future. An operation on such an edge gets a
// timestamp just above the stored one. Two concurrent operations would compute the same value, so the last assigned
// timestamp of each edge is remembered.
type steps struct {
	newest atomic.Int64 // the highest future clock assigned to any edge
	mu     sync.Mutex
	last   *localcache.Cache[likes.Edge, likes.Clock]
}

// maxSteps limits how many edges have their last assigned timestamp remembered. In practice, far fewer edges have both a
// future timestamp and concurrent writes.
const maxSteps = 4096

func newSteps() (*steps, error) {
	last, err := localcache.New[likes.Edge](localcache.Config{Entries: maxSteps, Fresh: time.Minute}, func(a, b likes.Clock) bool { return a < b })
	return &steps{last: last}, err
}

// clock returns the timestamp for a new operation on e. The result must exceed both the seen argument and any timestamp
// remembered for e, except that of a later click. clock returns the time of arrival if that is high enough. Otherwise it
// returns the next higher timestamp that carries this instance's id.
func (s *steps) clock(e likes.Edge, arrival, now, seen likes.Clock, instance uint16) likes.Clock {
	if arrival > seen && int64(arrival) > s.newest.Load() {
		return arrival
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if last, _, ok := s.last.Last(e); ok && !last.Overtakes(arrival, now) {
		seen = max(seen, last)
	}
	if arrival > seen {
		return arrival
	}
	c := likes.ClockAt(seen.Next().Time(), instance)
	s.last.Offer(e, c, time.Now())
	raise(&s.newest, int64(c))
	return c
}
