package likes

import (
	"cmp"
	"time"
)

// Register is the stored state of an edge. The zero Register is an edge that no
// operation has ever touched.
type Register struct {
	Liked bool
	Clock Clock
	// LikedAt is when the current like began. Without a like, it is meaningless unless it is [NeverLiked].
	LikedAt time.Time
}

// NeverLiked returns the LikedAt of a user's own unlike. It is stored only if the unlike creates the edge, so it marks
// the edges whose next like is still the first. A vote's clears and imported unlikes do not have it.
func NeverLiked() time.Time { return time.Time{}.Add(time.Microsecond) }

// IsNeverLiked reports whether t is [NeverLiked].
func IsNeverLiked(t time.Time) bool { return t.Equal(NeverLiked()) }

// There are two kinds of write. An issued operation is a new request from a client. It must take effect even if this
// instance's system time is behind the stored timestamp. A replay is an operation that has already happened elsewhere. It
// must not undo later operations.

// Issue applies a new operation from a client. It returns the new register and reports whether Liked changed. The
// operation always takes effect. The register's clock advances even if Liked stays the same. Otherwise the replay of an
// older operation could override the new operation.
func (r Register) Issue(liked bool, clock Clock, likedAt time.Time) (Register, bool) {
	if clock < r.Clock.Next() && r.Clock != 0 {
		clock = r.Clock.Next()
	}
	if r.Liked && liked {
		likedAt = r.LikedAt
	}
	return Register{Liked: liked, Clock: clock, LikedAt: likedAt}, r.Liked != liked
}

// Replay applies an operation that keeps its original clock. It returns the resulting register and reports whether the
// operation won. The greater clock wins, and on equal clocks an unlike wins. This rule does not depend on arrival
// order, and every store can implement it, including Cassandra.
func (r Register) Replay(liked bool, clock Clock, likedAt time.Time) (Register, bool) {
	if clock < r.Clock || clock == r.Clock && (liked || !r.Liked) {
		return r, false
	}
	return Register{Liked: liked, Clock: clock, LikedAt: likedAt}, true
}

// Union combines the registers of two edges when their users or items are merged. The result is liked if either register
// is liked, and keeps the earlier LikedAt. A known time is preferred to an unknown one.
//
// The result takes the clock of the newer register. On equal clocks, an unlike counts as newer. If the result differs
// from the newer register, its clock is one microsecond later, so that two different states never have the same clock.
func (r Register) Union(o Register) Register {
	newer, older := r.byClock(o)
	if !older.Liked || newer.Liked && cmp.Or(older.compareDated(newer), newer.LikedAt.Compare(older.LikedAt)) <= 0 {
		return newer
	}
	return Register{Liked: true, Clock: newer.Clock.Next(), LikedAt: older.LikedAt}
}

// UnionVote is like [Register.Union], for a counter of an exclusive group. It keeps the later vote's time, because that
// time decides against a rival vote.
func (r Register) UnionVote(o Register) Register {
	newer, older := r.byClock(o)
	if !older.Liked || newer.Liked && older.CompareVote(newer) <= 0 {
		return newer
	}
	return Register{Liked: true, Clock: newer.Clock.Next(), LikedAt: older.castAt()}
}

// CompareVote orders two standing votes by when they were cast. A vote without a time is older than all others. Clocks
// alone cannot decide, because a merge raises them.
func (r Register) CompareVote(o Register) int {
	return cmp.Or(r.compareDated(o), r.castAt().Compare(o.castAt()))
}

// castAt returns LikedAt, or the time of the write if an import dated the vote in the future.
func (r Register) castAt() time.Time {
	if written := r.Clock.Time(); r.Clock != 0 && written.Before(r.LikedAt) {
		return written
	}
	return r.LikedAt
}

// compareDated orders a like without a time before one with a time.
func (r Register) compareDated(o Register) int {
	switch dated := (Member{LikedAt: r.LikedAt}).Dated(); {
	case dated == Member{LikedAt: o.LikedAt}.Dated():
		return 0
	case dated:
		return 1
	default:
		return -1
	}
}

func (r Register) byClock(o Register) (newer, older Register) {
	if o.Clock > r.Clock || o.Clock == r.Clock && !o.Liked {
		return o, r
	}
	return r, o
}
