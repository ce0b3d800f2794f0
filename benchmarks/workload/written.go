package workload

import (
	"maps"
	"slices"
	"sync"
)

// Written records the items that a run has written to, so that their counts can be checked. All connections share one.
type Written struct {
	mu     sync.Mutex
	liked  map[int64]struct{}
	viewed map[int64]Viewed
}

// Viewed holds the numbers of views of an item. Those that were sent but not acknowledged may or may not count.
type Viewed struct{ Sent, Acknowledged int64 }

// Allows reports whether the views can have raised a count by n.
func (v Viewed) Allows(n int64) bool { return v.Acknowledged <= n && n <= v.Sent }

// NewWritten returns an empty record.
func NewWritten() *Written { return &Written{liked: map[int64]struct{}{}, viewed: map[int64]Viewed{}} }

// Like records that a like of an item is being sent.
func (w *Written) Like(item int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.liked[item] = struct{}{}
}

// Liked returns the items that may have got a like, in order.
func (w *Written) Liked() []int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Sorted(maps.Keys(w.liked))
}

// View records that a view of each item is being sent.
func (w *Written) View(items []int64) { w.add(items, Viewed{Sent: 1}) }

// Acknowledge records that the server has acknowledged a view of each item.
func (w *Written) Acknowledge(items []int64) { w.add(items, Viewed{Acknowledged: 1}) }

func (w *Written) add(items []int64, more Viewed) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, item := range items {
		v := w.viewed[item]
		w.viewed[item] = Viewed{v.Sent + more.Sent, v.Acknowledged + more.Acknowledged}
	}
}

// Views returns a copy of the views of each item.
func (w *Written) Views() map[int64]Viewed {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.viewed)
}
