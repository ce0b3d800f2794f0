package tier3

import (
	"context"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/killpoint"
)

// LaneTime is the time of a round for which a [batch.TimedWidth] should add a lane. It is longer than at tier 1, because
// a window collects its records for up to 100 ms.
const LaneTime = 25 * time.Millisecond

// round commits the pending records, publishes the changed counts, and reports whether it has done so without a failure.
//
// Duplicate and reordered records need no special handling, because the
// database compares clocks and stores the offsets in the same transaction. No
// state here has to survive a crash.
func (l *lane) round(ctx context.Context) bool {
	if time.Now().Before(l.due) {
		return false
	}
	l.due = time.Time{}
	if time.Now().Before(l.lingers) && !slices.ContainsFunc(l.leased, func(s *partitionState) bool { return s.intake.full() }) {
		return false
	}
	l.lingers = time.Time{}

	windows := l.gather()
	if len(windows) == 0 {
		return false
	}

	began := time.Now()
	asked := l.now()
	killpoint.Here("before window")
	var others sync.WaitGroup
	for _, w := range windows[1:] {
		others.Go(func() { w.commit(ctx) })
	}
	windows[0].commit(ctx)
	others.Wait()
	took := time.Since(began)

	failure := gravest(windows)
	published := true
	for _, w := range windows {
		if w.err == nil {
			l.advance(w, asked)
			published = l.updateCache(ctx, w) && published
		}
	}
	if failure == nil {
		l.planNextRound(windows, began, took)
	} else {
		l.failed(ctx, failure)
	}
	if !published { // last, because it may replace the windows' partitions
		l.retryLater()
		l.outdate(ctx)
	}
	return failure == nil
}

// fewestEvents is how many events a further window needs. A round that is slow with fewer pays for the fixed cost of its
// transactions, as on a database that is short of CPU time. More of them would make it slower still.
const fewestEvents = 8

// gather divides the partitions among the windows, and returns those that have work. For fairness, it starts with a
// different partition each time.
func (l *lane) gather() (due []*window) {
	width := l.width.Lanes() / len(l.lanes)
	if !l.without.fewEvents {
		width = min(width, l.events/fewestEvents)
	}
	l.setWidth(max(width, 1))
	for _, w := range l.windows {
		w.partitions = w.partitions[:0]
	}

	l.from++
	for i := range l.leased {
		s := l.leased[(l.from+i)%len(l.leased)]
		l.of[s.partition] = s
		w := l.windows[l.spread(s.partition)/len(l.lanes)%len(l.windows)]
		w.partitions = append(w.partitions, s)
	}

	for _, w := range l.windows {
		w.gather(max(l.most/len(l.windows), 1), l.passing)
		if len(w.Advances) > 0 {
			due = append(due, w)
		}
	}
	return due
}

// setWidth sets the number of windows in a round. Fewer windows get fewer events, or the round would take longer.
func (l *lane) setWidth(n int) {
	if before := len(l.windows); n < before {
		l.most = max(l.most*n/before, 1)
		l.eventCost = l.eventCost * time.Duration(before) / time.Duration(n)
		l.windows = slices.Delete(l.windows, n, before)
	}
	for len(l.windows) < n {
		l.windows = append(l.windows, newWindow(l.applier, l.of))
	}
}

// planNextRound sets the width, the size and the start of the next round from a successful one. The width follows only the
// time in the database: an edge store already runs a window's statements at once, so more windows would only be smaller.
func (l *lane) planNextRound(windows []*window, began time.Time, took time.Duration) {
	events := 0
	var inDatabase time.Duration
	for _, w := range windows {
		events += w.stats.Events
		inDatabase = max(inDatabase, w.took-w.done.Outside)
	}

	l.wait.Reset()
	l.passing = false
	l.events = events
	l.width.Observe(inDatabase)
	l.resize(events, took)
	if !slices.ContainsFunc(windows, func(w *window) bool { return w.full }) {
		l.lingers = began.Add(linger(events))
	}
}

// advance moves the partitions past a committed window.
func (l *lane) advance(w *window, asked time.Time) {
	l.recordEpoch(w.done.Epoch)
	for _, a := range w.Advances {
		s := l.of[a.Partition]
		s.next, s.asked = a.To, asked
		s.intake.commit(a.To)
	}
}

// updateCache writes a committed window's changes to the cache, and reports whether all its counts were published.
func (l *lane) updateCache(ctx context.Context, w *window) bool {
	killpoint.Here("after window")
	published := l.publish(ctx, w)
	l.noteInSets(ctx, w.Writes)
	if l.backs.Stored != nil && l.cacheBreaker.Up() {
		l.backs.Stored(ctx, w.Writes)
	}
	return published
}

// linger returns the minimum time from the start of a round with the given number of events to the start of the next.
// Much of a transaction's cost is fixed, so a busy lane saves work by collecting larger windows. There is no delay after
// a single event, or when a partition's buffer is full.
//
// A longer delay would save more, but a listing request with a version token waits only 200 ms for its write to be
// applied.
func linger(events int) time.Duration {
	const perEvent, most = 4 * time.Millisecond, 100 * time.Millisecond
	return min(time.Duration(events-1)*perEvent, most)
}

const (
	// windowTime is how long a round should take. A heartbeat must last until the end of the next round, so rounds of 1.5 s
	// would make instances distrust the caches.
	windowTime = 500 * time.Millisecond
	// smallWindow limits a lane's rounds until their cost is known. No slow round lowers the limit further, since the fixed
	// cost of a transaction would then dominate.
	smallWindow = 64
)

// resize sets the limit on the next round from the duration of a committed one. The limit at most doubles. A high cost is
// forgotten slowly, because in a burst, events whose pages were just read alternate with events that wait for the disk.
func (l *lane) resize(events int, took time.Duration) {
	if events == 0 {
		return
	}
	l.eventCost = max(took/time.Duration(events), l.eventCost*7/8)

	l.most = min(2*l.most, l.cfg.MaxEvents)
	if l.eventCost > 0 && !l.without.windowTime {
		l.most = min(l.most, max(int(windowTime/l.eventCost), smallWindow))
	}
}
