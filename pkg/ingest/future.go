package ingest

import (
	"time"

	"likectl/pkg/likes"
)

// futureSpan is the period just before the import's start into which future-dated rows are mapped.
const futureSpan = time.Second

// clockBefore returns a row's clock, which never exceeds the import's start. A future clock would override live writes
// that are accepted without a read, as in an outage or in another region.
//
// Future-dated rows keep their order: to the second for the first days, and to the day after that.
func clockBefore(start, at time.Time) likes.Clock {
	if !at.After(start) {
		return clockOf(at)
	}
	const day, exact = 24 * time.Hour, 10 * 24 * time.Hour
	ahead := at.Sub(start)
	steps := min(ahead, exact)/time.Second + ahead/day
	return clockOf(start.Add(-futureSpan)) + likes.Clock(steps)*microsecond
}
