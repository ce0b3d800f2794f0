package localcache

import (
	"slices"
	"time"

	"likectl/pkg/base/cache/records"
	"likectl/pkg/likes"
)

// refillTime is how long the records count as refilling after a gap, and how long the age of an ended era is kept.
const refillTime = time.Minute

// Age says how far the log of changes covers an item.
type Age struct {
	// AsOf is the time before which every change has been announced, in Unix microseconds.
	AsOf int64
	// Trusted is false if announcements have stopped, so that the database may have newer counts.
	Trusted bool
}

// Ages returns an item's age. A writer that cannot update the shared cache still announces its changes, so counts that
// were read from there have an age of their own: the time up to which the shared cache was updated too.
type Ages func(likes.Item) (announced, shared Age)

func sameAge(age Age) Ages {
	return func(likes.Item) (announced, shared Age) { return age, age }
}

// itemAge holds the results of [Ages].
type itemAge struct{ announced, shared Age }

func (ages Ages) of(item likes.Item) (a itemAge) {
	a.announced, a.shared = ages(item)
	return a
}

// count returns the age of a record's n-th count, which is zero if the count has missed a change.
func (a itemAge) count(r *records.Counts, n uint32) Age {
	switch {
	case r.Unchanged&(1<<n) == 0:
		return Age{}
	case r.Shared&(1<<n) != 0:
		return a.shared
	default:
		return a.announced
	}
}

// endedEra holds the last ages of an era.
type endedEra struct {
	ages  Ages
	ended time.Duration
}

// endEra invalidates all records.
func (w *watch) endEra(now time.Duration) {
	for len(w.ended) > 0 && now-w.ended[0].ended > refillTime {
		w.ended = w.ended[1:]
	}
	w.ended = append(slices.Clip(w.ended), endedEra{w.ages, now})
	if w.generation != 0 && now-w.since > settleTime {
		w.refilled = now + refillTime
	}
	w.era++
	w.previous = w.since
	w.since = now
}

// lastAge returns the age of a record's n-th count, even if its era has ended.
func (w *watch) lastAge(item likes.Item, r *records.Counts, n uint32) Age {
	erasAgo := int64(w.era) - int64(r.Era)
	switch {
	case erasAgo == 0:
		return w.ages.of(item).count(r, n)
	case erasAgo > 0 && erasAgo <= int64(len(w.ended)):
		return w.ended[int64(len(w.ended))-erasAgo].ages.of(item).count(r, n)
	default:
		return Age{}
	}
}

// Strained reports whether the records are not being served, or have lately been invalidated. The generation is as in
// [Counts.Poll].
func (c *Counts) Strained(generation int64) bool {
	w := c.watch.Load()
	now := c.now()
	return !w.current(generation, now) || now < w.refilled
}
