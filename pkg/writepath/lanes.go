package writepath

import (
	"sync/atomic"

	"likectl/pkg/likes"
	"likectl/pkg/shard"
)

// lanes assigns mutations to lanes by item, so that one process's transactions
// do not contend for row locks and each counter is written once per batch.
//
// If one item saturates its lane and the store runs transactions concurrently,
// the item is spread over all lanes by user. Each edge still has one lane. The
// transactions write their edges in parallel and serialize only on the counter
// row, for at most the last third of their time.
type lanes struct {
	// wide holds, for each lane, the item that is spread over all lanes.
	wide []atomic.Pointer[likes.Item]
	// many is the batch size at which an item starts being spread, and few is the size
	// below which spreading stops. Spreading is off if many is 0.
	many, few int
}

func newLanes(n, largest int, spread bool) *lanes {
	l := &lanes{wide: make([]atomic.Pointer[likes.Item], n)}
	if spread && n > 1 {
		l.many, l.few = max(largest/2, 2), largest/8
	}
	return l
}

// look appends a snapshot of the items that are spread. A call uses one
// snapshot for all its mutations, so that mutations of one edge stay in order.
func (l *lanes) look(to []*likes.Item) []*likes.Item {
	for i := range l.wide {
		to = append(to, l.wide[i].Load())
	}
	return to
}

// of returns an edge's lane, given a snapshot of the spread items.
func (l *lanes) of(e *likes.Edge, wide []*likes.Item) int {
	lane := shard.Lane(e.Item, len(wide))
	if w := wide[lane]; w != nil && *w == e.Item {
		return (lane + shard.Spread(uint64(e.User), len(wide))) % len(wide)
	}
	return lane
}

// wrote notes the size of a lane's batch.
func (l *lanes) wrote(lane int, ms []likes.Mutation) {
	if l.many == 0 {
		return
	}
	switch w := l.wide[lane].Load(); {
	case w == nil && len(ms) >= l.many:
		// If one item dominates the batch, the middle mutation is probably on it. Counting verifies the guess.
		if item := ms[len(ms)/2].Edge.Item; 2*share(ms, item) > len(ms) && shard.Lane(item, len(l.wide)) == lane {
			l.wide[lane].Store(&item)
		}
	case w != nil && share(ms, *w) < l.few:
		l.wide[lane].Store(nil)
	}
}

// share is how many of the mutations are on an item.
func share(ms []likes.Mutation, item likes.Item) (n int) {
	for i := range ms {
		if ms[i].Edge.Item == item {
			n++
		}
	}
	return n
}
