package ingest

import (
	"time"

	"likectl/pkg/likes"
)

// microsecond is one microsecond of a clock.
const microsecond = likes.Clock(likes.MaxInstance + 1)

// Rows without a time share a clock, so that their line numbers mean nothing to
// another file, and ranks order them within one.
const (
	// undatedClock is above the line numbers that earlier versions used as clocks.
	undatedClock = 1 << 32 * microsecond
	// firstLikeClock is that of an undated like that follows no unlike. It is below
	// those line numbers, so that importing an old file again undoes nothing.
	firstLikeClock = microsecond
)

// clockOf returns the clock of a time. Clocks count microseconds from 2020, so
// earlier times need room: up to 19 January 2020, where the two scales meet, a
// clock counts milliseconds from 1970.
func clockOf(at time.Time) likes.Clock {
	return max(likes.ClockAt(at, 0), likes.Clock(max(at.UnixMilli(), 0))*microsecond, undatedClock+microsecond)
}

func isUndated(m *likes.Mutation) bool { return m.Fixed < undatedClock+microsecond }
