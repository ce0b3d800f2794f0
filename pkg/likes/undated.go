package likes

import "time"

// Undated returns what is stored as the time of a like that was imported without one.
func Undated() time.Time { return clockEpoch.Add(time.Microsecond) }

// Dated reports whether the time of the like is known. Times strictly inside the
// first second of 2020 are placeholders: [Undated], or the line number that earlier
// versions of the import stored.
func (m Member) Dated() bool {
	since := m.LikedAt.Sub(clockEpoch)
	return !m.LikedAt.IsZero() && (since <= 0 || since >= time.Second)
}
