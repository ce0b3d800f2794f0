package journal

import "time"

// MaxAge is how long a cache keeps a value for which no change was reported. It bounds the harm of a change that
// bypasses the reports, such as one made with triggers disabled.
const MaxAge = 5 * time.Minute

// Packed is a [Stamp] in half the space.
type Packed uint64

// Pack packs a stamp that [Follower.View] has returned.
func (s Stamp) Pack() Packed { return Packed(s.revision) }

// Stamp unpacks p. A revision is a time, but a nanosecond ahead for each change in the same instant.
func (p Packed) Stamp() Stamp { return Stamp{uint64(p), time.Duration(p) - time.Microsecond} } //nolint:gosec // it was made from a duration

// Expired reports whether a value has reached [MaxAge].
func (v *View) Expired(s Stamp) bool { return v.At-s.At >= MaxAge }

// stamp returns the current time and revision. The revision is the time, but no less than that of the last change.
func (f *Follower) stamp() Stamp {
	now := time.Since(f.start)
	return Stamp{max(f.revision.Load(), uint64(now)), now} //nolint:gosec // the monotonic clock does not go back
}
