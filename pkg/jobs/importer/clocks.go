package importer

import (
	"time"

	"likectl/pkg/likes"
)

// microsecond is the difference between two [likes.Clock] values that are one microsecond apart.
const microsecond = likes.Clock(likes.MaxInstance + 1)

// Rows without a liked_at get artificial clocks, which are below the clocks of all other rows; see [ranks.undated].
const (
	// undatedLike is the clock of a like without a liked_at. Earlier releases of likectl derived that clock from the
	// line number, and stores may still hold such clocks. undatedLike is not above any of them, so importing an old
	// file again overwrites nothing.
	undatedLike = microsecond
	// undatedUnlike is the clock of an unlike without a liked_at. It is high enough to win over the likes whose
	// clocks earlier releases derived from line numbers.
	undatedUnlike = 1 << 32 * microsecond
	// firstDated is the lowest clock of a row that has a liked_at. [ranks.undated] may add a line number to
	// undatedUnlike, so the gap between the two constants has room for 2^36 lines.
	firstDated = undatedUnlike + 1<<36
)

// clockOf converts a row's time to a [likes.Clock]. A Clock normally counts microseconds since 2020, but imported
// likes may be older. For times up to 19 January 2020, clockOf counts milliseconds since 1970 instead. The two
// scales meet on that date, so a later time never gets a lower Clock.
func clockOf(at time.Time) likes.Clock {
	return max(likes.ClockAt(at, 0), likes.Clock(max(at.UnixMilli(), 0))*microsecond, firstDated)
}

func isUndated(m *likes.Mutation) bool { return m.Fixed < firstDated }
