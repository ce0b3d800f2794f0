package likes

import "time"

// Undated returns the placeholder time for a like imported without a timestamp.
func Undated() time.Time { return clockEpoch.Add(time.Microsecond) }

// Dated reports whether the time of the like is known. A like that is imported without a time gets a placeholder time,
// strictly inside the first second of 2020. The placeholder is [Undated]. Earlier releases derived it from the like's
// line number in the imported file.
func (m Member) Dated() bool {
	since := m.LikedAt.Sub(clockEpoch)
	return !m.LikedAt.IsZero() && (since <= 0 || since >= time.Second)
}
