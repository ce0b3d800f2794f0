package ingest

import (
	"time"

	"likectl/pkg/likes"
)

// futureSpan is the time before the start of an import that holds the clocks of all later rows.
const futureSpan = time.Second

// clockBefore returns the clock of a row. It is never after the start of the import: an operation
// that is accepted without a read, in an outage or in another region, would lose to it.
//
// Later rows keep their order, to the second for the first days and to the day after that.
func clockBefore(start, at time.Time) likes.Clock {
	if !at.After(start) {
		return clockOf(at)
	}
	const day, exact = 24 * time.Hour, 10 * 24 * time.Hour
	ahead := at.Sub(start)
	steps := min(ahead, exact)/time.Second + ahead/day
	return clockOf(start.Add(-futureSpan)) + likes.Clock(steps)*microsecond
}
