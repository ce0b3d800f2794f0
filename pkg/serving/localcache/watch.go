package localcache

import (
	"context"
	"time"

	"likectl/pkg/base/cache/records"
	"likectl/pkg/store"
)

// ChangeLog is a short log in the shared cache that names the counts that have changed.
type ChangeLog interface {
	// Announce appends keys to the log, which may have values; see [Announcement]. Call it after their entries in the shared cache were updated or evicted.
	// Otherwise a reader could fetch an old entry after the report, and keep it.
	Announce(ctx context.Context, keys []store.Key) error
	// Changes returns the keys announced since the call that returned the cursor, and the next cursor. The result is
	// incomplete if the cursor is empty, or if any announcement may be missing.
	Changes(ctx context.Context, cursor string) (keys []store.Key, next string, complete bool, err error)
}

const (
	// pollLasts is how long records are served after the start of a successful poll.
	pollLasts = time.Second
	// settleTime is the interval below which successive gaps in the log are expected to continue.
	settleTime = 2 * time.Second
)

// watch is the result of the last successful poll.
type watch struct {
	cursor     string
	generation int64
	ages       Ages
	// The poll began at polled, and the records had its changes at applied.
	polled, applied time.Duration
	// An era is a period in which no report was missed. It began at since, and the one before it at previous.
	era             uint32
	since, previous time.Duration
	// ended has the eras that ended lately, oldest first. The records count as refilling until refilled.
	ended    []endedEra
	refilled time.Duration
}

func (w *watch) current(generation int64, now time.Duration) bool {
	return generation != 0 && generation == w.generation && now-w.polled < pollLasts
}

func (w *watch) covers(r *records.Counts, now time.Duration) bool {
	return r.Era == w.era && seconds(now) < r.Expires
}

// ordered returns the n-th count of a record, and reports whether versions order it against v, whose read began at the
// given time. They do not if the count has missed a report, or if a repair or a deletion may have come in between.
func (w *watch) ordered(r *records.Counts, n uint32, last *reports, v store.CacheValue, began time.Duration) (old store.CacheValue, ok bool) {
	if r.Unchanged&(1<<n) == 0 || began <= w.since || began <= last.alone {
		return old, false
	}
	old = countIn(r, n)
	return old, old.Epoch == v.Epoch && (old.Version != v.Version || old.N == v.N)
}

// settled reports whether the era is likely to last.
func (w *watch) settled(now time.Duration) bool {
	return now-w.since > settleTime || w.since-w.previous > settleTime
}

// Poll reads the log once, and updates or invalidates the counts that it names. Only one goroutine may call it.
//
// The caller asserts that every change made before asOf has been announced, or else that the generation differs from
// the last one. Generation 0 asserts nothing. While polls fail, counts expire with their TTL.
func (c *Counts) Poll(ctx context.Context, log ChangeLog, generation int64, asOf time.Time) {
	c.PollItems(ctx, log, generation, sameAge(Age{AsOf: asOf.UnixMicro(), Trusted: true}))
}

// PollItems is like Poll, for items that differ in age. The results of ages must have been true before the call.
func (c *Counts) PollItems(ctx context.Context, log ChangeLog, generation int64, ages Ages) {
	w := *c.watch.Load()
	began := c.now()
	keys, next, complete, err := log.Changes(ctx, w.cursor)
	if err != nil {
		return
	}
	now := c.now()
	var clock time.Time
	if c.clock != nil && complete {
		clock = c.clock()
	}
	for len(keys) > 0 {
		var change Change
		change, keys = nextChange(keys)
		c.report(&w, change, now, clock)
	}
	w.applied = c.now()
	w.cursor = next
	newGeneration := generation != 0 && generation != w.generation
	if !complete || newGeneration {
		w.endEra(now)
	}
	if generation != 0 {
		w.generation = generation
		w.ages = ages
		w.polled = began
	}
	c.watch.Store(&w)
}
