package reconcile

import (
	"slices"
	"sync"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// maxBig limits how many large counters each write lane remembers until the next reconciliation. A counter is large
// if its value is at least Recent.bigFrom.
const maxBig = 1000

// Recent tracks the counters that an instance wrote recently. They are checked first, because idle counters rarely go
// wrong. Random sampling covers the rest.
type Recent struct {
	bigFrom int64
	lanes   []recentLane
}

type recentLane struct {
	mu   sync.Mutex // locked once per write batch and once per reconciliation pass
	ring []store.Key
	next int
	big  map[store.Key]struct{}
}

// NewRecent returns a tracker for the most recently written counters, up to the given size. Counters with at least
// bigFrom likes are also tracked separately. Further lanes share the given ones. All arguments must be positive.
func NewRecent(lanes, size, bigFrom int) (*Recent, error) {
	if lanes < 1 || size < lanes || bigFrom < 1 {
		return nil, likes.Errorf(likes.ErrInvalid, "%d counters of %d lanes, big ones from %d likes: want 1 or more of each, and a counter a lane", size, lanes, bigFrom)
	}
	r := &Recent{bigFrom: int64(bigFrom), lanes: make([]recentLane, lanes)}
	for i := range r.lanes {
		r.lanes[i] = recentLane{ring: make([]store.Key, 0, size/lanes), big: make(map[store.Key]struct{})}
	}
	return r, nil
}

// Wrote remembers the counters that a batch has written. The writes must be in key order, and written[i] is the
// result of writes[i].
func (r *Recent) Wrote(lane int, writes []store.Write, written []store.Written) {
	l := &r.lanes[lane%len(r.lanes)]
	l.mu.Lock()
	defer l.mu.Unlock()
	var last store.Key
	for i := range writes {
		k := store.KeyOf(writes[i].Edge)
		if k == last || !written[i].Applied {
			continue
		}
		last = k
		if written[i].Count >= r.bigFrom && len(l.big) < maxBig {
			l.big[k] = struct{}{}
		}
		if len(l.ring) < cap(l.ring) {
			l.ring = append(l.ring, k)
			continue
		}
		l.ring[l.next] = k
		l.next = (l.next + 1) % len(l.ring)
	}
}

// take returns the counters written since it was last called, each once, in key
// order.
func (r *Recent) take() []store.Key {
	var keys []store.Key
	for i := range r.lanes {
		l := &r.lanes[i]
		l.mu.Lock()
		keys = append(keys, l.ring...)
		l.ring, l.next = l.ring[:0], 0
		l.mu.Unlock()
	}
	return distinct(keys)
}

// takeBig is like take, for counters with at least bigFrom likes.
func (r *Recent) takeBig() []store.Key {
	var keys []store.Key
	for i := range r.lanes {
		l := &r.lanes[i]
		l.mu.Lock()
		for k := range l.big {
			keys = append(keys, k)
		}
		clear(l.big)
		l.mu.Unlock()
	}
	return distinct(keys)
}

func distinct(keys []store.Key) []store.Key {
	slices.SortFunc(keys, store.Key.Compare)
	return slices.Compact(keys)
}
