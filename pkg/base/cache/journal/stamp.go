package journal

import "time"

// MaxAge is the longest that a cache keeps a value for which no change was reported. It bounds the harm of a change that
// bypasses the reports, such as one made with triggers disabled. Only items' records can live longer, while the
// triggers are watched.
const MaxAge = 5 * time.Minute

// Expiry returns the time at which a value that was read at the given time expires. Lifetimes are spread over the last
// minute of [MaxAge]. Otherwise all that an instance read in its first seconds would be read again at once.
func Expiry(read time.Duration) time.Duration {
	const mix = 0x9e3779b97f4a7c15
	return read + MaxAge - time.Duration(uint64(read)*mix%uint64(time.Minute)) //nolint:gosec // a hash, reduced to a minute
}

// Packed is a [Stamp] in half the space.
type Packed uint64

// Pack packs a stamp that [Follower.View] has returned.
func (s Stamp) Pack() Packed { return Packed(s.revision) }

// Stamp unpacks p. A revision is a time, but a nanosecond ahead for each change in the same instant.
func (p Packed) Stamp() Stamp { return Stamp{uint64(p), time.Duration(p) - time.Microsecond} } //nolint:gosec // it was made from a duration

// Expired reports whether a value has reached its [Expiry].
func (v *View) Expired(s Stamp) bool { return v.At >= Expiry(s.At) }

// stamp returns the current time and revision. The revision is the time, but no less than that of the last change.
func (f *Follower) stamp() Stamp {
	now := time.Since(f.start)
	return Stamp{max(f.revision.Load(), uint64(now)), now} //nolint:gosec // the monotonic clock does not go back
}
