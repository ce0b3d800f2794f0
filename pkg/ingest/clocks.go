package ingest

import (
	"time"

	"likectl/pkg/likes"
)

// microsecond is the amount by which a clock advances in one microsecond.
const microsecond = likes.Clock(likes.MaxInstance + 1)

// The clocks of rows without a time; see [ranks.undated].
const (
	// undatedLike is the clock of a like without a time. Earlier versions derived such clocks from line numbers.
	// This value is not above any of those clocks, so importing an old file again undoes nothing.
	undatedLike = microsecond
	// undatedUnlike is the clock of an unlike without a time. It is above the clocks that were derived from line
	// numbers.
	undatedUnlike = 1 << 32 * microsecond
	// firstDated is the lowest clock of a row with a time. It leaves room to add a line number below 2^36 to
	// undatedUnlike.
	firstDated = undatedUnlike + 1<<36
)

// clockOf converts a time to a clock. A clock normally counts microseconds since 2020, which cannot represent
// older likes. For times up to 19 January 2020, it therefore counts milliseconds since 1970. Both scales give the
// same value on that date.
func clockOf(at time.Time) likes.Clock {
	return max(likes.ClockAt(at, 0), likes.Clock(max(at.UnixMilli(), 0))*microsecond, firstDated)
}

func isUndated(m *likes.Mutation) bool { return m.Fixed < firstDated }
