package batch

import (
	"math"
	"sync/atomic"
	"time"
)

// Width decides how many lanes are in use. It must be safe for concurrent use.
type Width interface {
	// Lanes returns the number of lanes for new work.
	Lanes() int
	// Observe receives the duration of a successful transaction.
	Observe(took time.Duration)
}

// FewestLanes lets one transaction execute while the other waits for its flush to disk.
const FewestLanes = 2

// TimedWidth gives each step of a transaction's time a lane. A transaction reads one page at a time, so a slow disk needs
// many lanes. In memory, more lanes would only make the batches smaller and dearer.
type TimedWidth struct {
	limit  int
	step   time.Duration
	narrow func() bool
	took   atomic.Int64 // a moving average of time.Duration
}

// NewTimedWidth returns a width from [FewestLanes] up to the limit. It has the fewest lanes while narrow returns true.
func NewTimedWidth(limit int, step time.Duration, narrow func() bool) *TimedWidth {
	return &TimedWidth{limit: limit, step: step, narrow: narrow}
}

// Lanes implements [Width]. It rounds to a power of two, so that items seldom change lanes.
func (w *TimedWidth) Lanes() int {
	steps := float64(w.took.Load()) / float64(w.step)
	lanes := FewestLanes
	for float64(lanes)*math.Sqrt2 < steps {
		lanes *= 2
	}

	if lanes > FewestLanes && w.narrow() {
		lanes = FewestLanes
	}
	return min(lanes, w.limit)
}

// Observe implements [Width]. One stall counts little, because it says nothing about the next transactions.
func (w *TimedWidth) Observe(took time.Duration) {
	const weight = 8
	mean := time.Duration(w.took.Load())
	took = min(took, 4*max(mean, FewestLanes*w.step))
	w.took.Store(int64(mean + (took-mean)/weight)) // a concurrent observation may be lost, which an average bears
}

// FixedWidth is a [Width] that never changes.
type FixedWidth int

// Lanes implements [Width].
func (w FixedWidth) Lanes() int { return int(w) }

// Observe implements [Width].
func (FixedWidth) Observe(time.Duration) {}
