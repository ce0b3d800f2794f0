package likes

import "time"

// Undated returns the placeholder time for a like imported without a timestamp.
func Undated() time.Time { return clockEpoch.Add(time.Microsecond) }

// Dated reports whether the time of the like is known. A time strictly inside the first second of 2020 is a placeholder
// for an unknown time. It is either [Undated] or a line number, which older versions of the import stored as a time.
func (m Member) Dated() bool {
	since := m.LikedAt.Sub(clockEpoch)
	return !m.LikedAt.IsZero() && (since <= 0 || since >= time.Second)
}
