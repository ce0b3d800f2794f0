// Package hot finds the counters that receive the most writes, and estimates their
// write rates. It uses a fixed amount of memory.
//
// The algorithm is Space-Saving (Metwally, Agrawal, El Abbadi: Efficient Computation of Frequent and
// Top-k Elements in Data Streams, 2005), with one sketch per time slice. After N writes, a sketch with m
// entries contains every key that had more than N/m writes. It overestimates a count by at most N/m, and
// stores each key's maximum error. The result for a time window is the sum over the window's slices.
//
// Two alternatives were rejected. A Count-Min sketch needs a separate list of keys, and its error bound is only
// probabilistic. Sampling would miss a spike that has just begun.
//
// Each write lane updates its own sketches once per batch, so it competes for a lock only
// with readers. Tracking a write costs about 50 ns, or 100 ns if all items differ. All writes
// to the same item in a batch need only one update. The sketches take about 2 MB of memory.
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
	// Minute is the longest window over which rates can be measured.
	Minute = time.Minute
	// Sudden is the window for detecting spikes. An item must have a high write rate
	// over this period to be treated as hot.
	Sudden = 10 * time.Second

	// slice is the period that one sketch covers. Windows advance in steps of this length.
	slice = 5 * time.Second
	// kept is the number of slices in the longest window, plus the current one.
	kept = int(Minute/slice) + 1
	// capacity is the number of keys that all lanes together track in one time slice.
	// It limits the error to 0.1% of all writes.
	capacity = 1024
	// leastCapacity is the minimum size of a lane's sketch.
	leastCapacity = 64
)

// Rate is how often a counter is written.
type Rate struct {
	store.Key
	// PerSecond is an upper bound on the rate. It exceeds the true rate by at most the value of Error.
	PerSecond, Error float64
}

// AtLeast returns a lower bound on the rate.
func (r Rate) AtLeast() float64 { return r.PerSecond - r.Error }

// Rates reports which counters receive the most writes.
type Rates interface {
	// Top returns the n counters with the most writes in a recent window, highest [Rate.AtLeast] first. The window
	// should be a multiple of 5 s, and at most one minute. The period actually measured may be up to 5 s longer.
	Top(n int, window time.Duration) []Rate
}

// Tracker tracks the writes of one process. It is safe for concurrent use.
type Tracker struct {
	began time.Time
	lanes []lane
}

var _ Rates = (*Tracker)(nil)

// New returns a tracker for the given number of write lanes, or ErrInvalid if that number is below 1. Further lanes share
// their sketches.
// The upper bound on a counter's rate is guaranteed only if all its writes come through the same lane.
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

// lane holds the sketches of one write lane, one for each time slice.
type lane struct {
	mu     sync.Mutex
	slices [kept]timeSlice // a ring, indexed by slice number modulo kept
}

type timeSlice struct {
	number int64 // sequence number of the slice since the tracker began, or -1 if unused
	sketch sketch
}

// Wrote adds a batch of writes to the tracker, skipping those that were not
// applied. It also skips unlikes that removed nothing, since every vote sends one to
// each other counter of its group. Writes to the same counter must be adjacent.
func (t *Tracker) Wrote(lane int, writes []store.Write, written []store.Written) {
	l := &t.lanes[lane%len(t.lanes)]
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
			if written[from].Applied && (writes[from].Liked || written[from].Was) {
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

// Above returns the number of counters whose rate in the window certainly exceeds the
// threshold, in writes per second. It may miss a counter that exceeds the threshold
// by less than the estimation error. That error is 0.1% of the total write rate.
func (t *Tracker) Above(threshold float64, window time.Duration) (n int) {
	for _, r := range t.Top(capacity, window) {
		if r.AtLeast() <= threshold {
			break
		}
		n++
	}
	return n
}

// bounds holds a lower and an upper bound on the number of writes to a key.
type bounds struct{ least, most int64 }

// bounds returns bounds on the number of writes to each key during the time slices in [first, last]. A key that is
// missing from a full sketch may have been evicted. The smallest count in that sketch is therefore added to the
// key's upper bound.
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

// copySlice returns a copy of the entries of time slice s, if that slice is within
// [first, last]. Working on a copy means that the lane's writer is blocked only briefly.
func (l *lane) copySlice(s int, first, last int64, to []slot) (slots []slot, least int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at := &l.slices[s]; at.number >= first && at.number <= last {
		return append(to, at.sketch.slots...), at.sketch.least()
	}
	return to, 0
}
