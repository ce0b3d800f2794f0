package likes

import "time"

// Undated returns the placeholder time for a like imported without a timestamp.
func Undated() time.Time { return clockEpoch.Add(time.Microsecond) }

// Dated reports whether the time of the like is known. Times strictly inside the
// first second of 2020 are placeholders: [Undated], or the line number that earlier
// versions of the import stored.
func (m Member) Dated() bool {
	since := m.LikedAt.Sub(clockEpoch)
	return !m.LikedAt.IsZero() && (since <= 0 || since >= time.Second)
}
