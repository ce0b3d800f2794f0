// Package hot finds the most written counters and their write rates, in fixed
// memory.
//
// It uses Space-Saving (Metwally, Agrawal, El Abbadi: Efficient Computation of
// Frequent and Top-k Elements in Data Streams, 2005), with one sketch per time
// slice. A sketch of m entries over N writes contains every key with more than
// N/m writes. It overestimates by at most N/m, and records each key's maximum
// error. A window sums the counts and errors of its slices.
//
// Count-Min would need a separate key list and has only a probabilistic bound.
// Sampling would miss a spike that has just begun.
//
// Each write lane updates its own sketches once per batch, and contends only
// with readers. A write costs about 50 ns, or 100 ns if all items differ.
// Writes to one item in a batch cost the same as one. Memory is about 2 MB.
package hot

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// Minute is the longest window.
	Minute = time.Minute
	// Sudden is the window for detecting spikes. An item must stay hot for this
	// long to be treated as hot.
	Sudden = 10 * time.Second

	// slice is the step in which windows move.
	slice = 5 * time.Second
	// kept is the number of slices in the longest window, plus the current one.
	kept = int(Minute/slice) + 1
	// capacity is the number of keys per slice, over all lanes. It bounds the error at 0.1% of all writes.
	capacity = 1024
	// leastCapacity is the minimum size of a lane's sketch.
	leastCapacity = 64
)

// Rate is how often a counter is written.
type Rate struct {
	store.Key
	// PerSecond is an upper bound on the rate. It overestimates by at most Error.
	PerSecond, Error float64
}

// AtLeast returns a lower bound on the rate.
func (r Rate) AtLeast() float64 { return r.PerSecond - r.Error }

// Rates reports the most written counters.
type Rates interface {
	// Top returns the n most written counters of a recent window, ordered by [Rate.AtLeast]. The window is a multiple
	// of 5 s up to a Minute, and may include up to 5 s more.
	Top(n int, window time.Duration) []Rate
}

// Tracker tracks the writes of one process. It is safe for concurrent use.
type Tracker struct {
	began time.Time
	lanes []lane
}

var _ Rates = (*Tracker)(nil)

// New returns a tracker for writers in a number of lanes, or ErrInvalid. All
// writes of a counter must come through one lane.
func New(lanes int) (*Tracker, error) {
	if lanes < 1 {
		return nil, likes.Errorf(likes.ErrInvalid, "%d lanes, want at least 1", lanes)
	}
	t := &Tracker{began: time.Now(), lanes: make([]lane, lanes)}
	for i := range t.lanes {
		for s := range t.lanes[i].slices {
			t.lanes[i].slices[s] = timeSlice{number: -1, sketch: newSketch(max(capacity/lanes, leastCapacity))}
		}
	}
	return t, nil
}

// lane has the slices of one writer.
type lane struct {
	mu     sync.Mutex
	slices [kept]timeSlice // a ring, indexed by slice number modulo kept
}

type timeSlice struct {
	number int64 // since the tracker began; -1: never used
	sketch sketch
}

// Wrote counts a batch's applied writes. Writes to the same counter must be adjacent.
func (t *Tracker) Wrote(lane int, writes []store.Write, written []store.Written) {
	l := &t.lanes[lane]
	number := int64(time.Since(t.began) / slice)
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.slices[number%int64(kept)]
	if s.number != number {
		s.number = number
		s.sketch.reset()
	}
	for from := 0; from < len(writes); {
		key := store.KeyOf(writes[from].Edge)
		var n int64
		for ; from < len(writes) && store.KeyOf(writes[from].Edge) == key; from++ {
			if written[from].Applied {
				n++
			}
		}
		if n > 0 {
			s.sketch.add(key, n)
		}
	}
}

// Top implements [Rates].
func (t *Tracker) Top(n int, window time.Duration) []Rate {
	since := time.Since(t.began)
	now := int64(since / slice)
	first := max(0, now-int64(min(window, Minute)/slice))
	// Use at least one second, to avoid extrapolating from a tiny sample.
	seconds := max(since-time.Duration(first)*slice, time.Second).Seconds()
	// Sum over the lanes, because a hot counter may be written through all of them.
	sums := make(map[store.Key]bounds)
	for i := range t.lanes {
		for key, b := range t.lanes[i].bounds(first, now) {
			sum := sums[key]
			sums[key] = bounds{least: sum.least + b.least, most: sum.most + b.most}
		}
	}
	all := make([]Rate, 0, len(sums))
	for key, b := range sums {
		all = append(all, Rate{Key: key, PerSecond: float64(b.most) / seconds, Error: float64(b.most-b.least) / seconds})
	}
	slices.SortFunc(all, func(a, b Rate) int {
		return cmp.Or(cmp.Compare(b.AtLeast(), a.AtLeast()), cmp.Compare(b.PerSecond, a.PerSecond), a.Compare(b.Key))
	})
	return slices.Clip(all[:min(n, len(all))])
}

// Above returns how many counters certainly exceed threshold writes per second
// in the window. It can only miss counters within the error of the threshold,
// which is a thousandth of all writes.
func (t *Tracker) Above(threshold float64, window time.Duration) (n int) {
	for _, r := range t.Top(capacity, window) {
		if r.AtLeast() <= threshold {
			break
		}
		n++
	}
	return n
}

// bounds are the lower and upper bounds on a key's writes.
type bounds struct{ least, most int64 }

// bounds sums each key's writes over the slices from first to last. A slice that lacks a key may have missed as many
// writes as its smallest count.
func (l *lane) bounds(first, last int64) map[store.Key]bounds {
	all := make(map[store.Key]bounds)
	var missed int64
	var slots []slot
	for s := range l.slices {
		var least int64
		slots, least = l.copySlice(s, first, last, slots[:0])
		missed += least
		for i := range slots {
			b := all[slots[i].key]
			b.most += slots[i].count - least
			b.least += slots[i].count - slots[i].over
			all[slots[i].key] = b
		}
	}
	for key, b := range all {
		b.most += missed
		all[key] = b
	}
	return all
}

// copySlice copies a slice's counters, so that the writer is blocked only briefly.
func (l *lane) copySlice(s int, first, last int64, to []slot) (slots []slot, least int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at := &l.slices[s]; at.number >= first && at.number <= last {
		return append(to, at.sketch.slots...), at.sketch.least()
	}
	return to, 0
}
