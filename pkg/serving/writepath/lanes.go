package writepath

import (
	"sync/atomic"

	"likectl/pkg/base/batch"
	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
)

// lanes assigns mutations to write queues (lanes) by item. Transactions of the same process thus do not contend
// for row locks, and each counter is written once per batch.
//
// If one item overloads its lane and the store runs transactions concurrently, the item's mutations are spread over
// all lanes by user id. Each edge still maps to one lane, so the transactions can write their edges in parallel.
// They contend only for the item's counter row. A transaction holds that lock for at most the last third of its
// duration.
type lanes struct {
	width batch.Width
	// spread[i] is the hot item that belongs to lane i but is currently spread over all lanes, or nil.
	spread []atomic.Pointer[likes.Item]
	// An item is spread over all lanes once it fills more than half of a batch that has at least spreadFrom
	// mutations. Spreading stops when the item has fewer than stopBelow mutations in a batch. If spreadFrom is 0, no
	// item is ever spread.
	spreadFrom, stopBelow int
}

func newLanes(n int, width batch.Width, largest int, spread bool) *lanes {
	l := &lanes{width: width, spread: make([]atomic.Pointer[likes.Item], n)}
	if spread && n > 1 {
		l.spreadFrom, l.stopBelow = max(largest/2, 2), largest/8
	}
	return l
}

// snapshot appends the spread item of each lane that is in use. An Apply call uses one snapshot for all its mutations, so
// that mutations of the same edge go to the same lane and stay in order.
func (l *lanes) snapshot(to []*likes.Item) []*likes.Item {
	for i := range l.width.Lanes() {
		to = append(to, l.spread[i].Load())
	}
	return to
}

// of returns an edge's lane in a snapshot.
func (l *lanes) of(e *likes.Edge, spread []*likes.Item) int {
	lane := shard.Lane(e.Item, len(spread))
	if item := spread[lane]; item != nil && *item == e.Item {
		return (lane + shard.Spread(uint64(e.User), len(spread))) % len(spread)
	}
	return lane
}

// wrote examines a lane's batch, and starts or stops spreading a hot item over all lanes.
func (l *lanes) wrote(lane int, ms []likes.Mutation) {
	if l.spreadFrom == 0 {
		return
	}
	switch w := l.spread[lane].Load(); {
	case w == nil && len(ms) >= l.spreadFrom:
		// If one item dominates the batch, the middle mutation probably belongs to it. Count that item's mutations
		// to be sure.
		if item := ms[len(ms)/2].Edge.Item; 2*countOf(ms, item) > len(ms) && shard.Lane(item, l.width.Lanes()) == lane {
			l.spread[lane].Store(&item)
		}
	case w != nil && countOf(ms, *w) < l.stopBelow:
		l.spread[lane].Store(nil)
	}
}

// countOf returns the number of mutations that belong to the item.
func countOf(ms []likes.Mutation, item likes.Item) (n int) {
	for i := range ms {
		if ms[i].Edge.Item == item {
			n++
		}
	}
	return n
}
