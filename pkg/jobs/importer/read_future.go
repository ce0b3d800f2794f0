package importer

import (
	"time"

	"likectl/pkg/likes"
)

// futureSpan is how far before the start of the import clockBefore may place a row that is dated in the future.
const futureSpan = time.Second

// clockBefore converts a row's time to a clock that is not later than start, the time at which the import began. A
// clock in the future could win over a like or unlike that the user sends after the import. This would happen
// whenever a server timestamps that write without reading the stored edge, as it does during an outage or in another
// region.
//
// Future times are mapped, in order, into the futureSpan before start. Times up to ten days ahead are distinguished
// to the second, and later times to the day.
func clockBefore(start, at time.Time) likes.Clock {
	if !at.After(start) {
		return clockOf(at)
	}
	const day, exact = 24 * time.Hour, 10 * 24 * time.Hour
	ahead := at.Sub(start)
	steps := min(ahead, exact)/time.Second + ahead/day
	return clockOf(start.Add(-futureSpan)) + likes.Clock(steps)*microsecond
}
