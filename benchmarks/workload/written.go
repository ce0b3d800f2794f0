package workload

import (
	"maps"
	"slices"
	"sync"
)

// Written records the items that a run has written to, so that their counts can be checked. All connections share one.
type Written struct {
	mu    sync.Mutex
	liked map[int64]struct{}
}

// NewWritten returns an empty record.
func NewWritten() *Written { return &Written{liked: map[int64]struct{}{}} }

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
