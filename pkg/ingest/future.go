package ingest

import (
	"time"

	"likectl/pkg/likes"
)

// futureSpan is the length of the period just before the import's start. Rows that are dated in the future get
// clocks in this period.
const futureSpan = time.Second

// clockBefore converts a row's time to a clock that is not later than the import's start. A clock in the future
// would override those live writes that are accepted without reading the stored clock, as happens during an outage
// or in another region.
//
// Rows that are dated in the future keep their order. The resolution is one second for the first ten days, and one
// day after that.
func clockBefore(start, at time.Time) likes.Clock {
	if !at.After(start) {
		return clockOf(at)
	}
	const day, exact = 24 * time.Hour, 10 * 24 * time.Hour
	ahead := at.Sub(start)
	steps := min(ahead, exact)/time.Second + ahead/day
	return clockOf(start.Add(-futureSpan)) + likes.Clock(steps)*microsecond
}
