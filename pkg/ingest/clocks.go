package ingest

import (
	"time"

	"likectl/pkg/likes"
)

// microsecond is one microsecond of a clock.
const microsecond = likes.Clock(likes.MaxInstance + 1)

// The clocks of rows without a time; see [ranks.undated].
const (
	// undatedLike is not above the line numbers that earlier versions used as clocks,
	// so that importing an old file again undoes nothing.
	undatedLike = microsecond
	// undatedUnlike is above those line numbers.
	undatedUnlike = 1 << 32 * microsecond
	// firstDated leaves room for 2^36 lines above undatedUnlike.
	firstDated = undatedUnlike + 1<<36
)

// clockOf converts a time to a clock. Clocks normally count microseconds since 2020. To fit older likes, times up to
// 19 January 2020 use milliseconds since 1970. The two scales meet on that date.
func clockOf(at time.Time) likes.Clock {
	return max(likes.ClockAt(at, 0), likes.Clock(max(at.UnixMilli(), 0))*microsecond, firstDated)
}

func isUndated(m *likes.Mutation) bool { return m.Fixed < firstDated }
