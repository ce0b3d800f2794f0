package likes

import "time"

// Register is the stored state of an edge. The zero Register is an edge that no
// operation has ever touched.
type Register struct {
	Liked bool
	Clock Clock
	// LikedAt is when the current like began. It is meaningless unless Liked.
	LikedAt time.Time
}

// There are two kinds of write. An issued operation comes from a waiting
// client, so it must take effect even if this instance's clock is behind. A
// replay has already happened elsewhere, so it must not undo later operations.

// Issue applies a new operation from a client. It returns the new register and reports whether Liked changed. The
// operation always takes effect. The clock advances even if Liked stays the same, so that an older operation cannot
// override this one when it is replayed.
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

// Union combines two registers in a merge. The result is liked if either register is liked, and keeps the earlier
// LikedAt. It takes the clock of the newer register; on equal clocks, an unlike is the newer one. If the result differs
// from the newer register, the clock advances by a microsecond, so that one clock never stands for two states.
func (r Register) Union(o Register) Register {
	newer, older := r, o
	if o.Clock > r.Clock || o.Clock == r.Clock && !o.Liked {
		newer, older = o, r
	}
	if !older.Liked || newer.Liked && !older.LikedAt.Before(newer.LikedAt) {
		return newer
	}
	return Register{Liked: true, Clock: newer.Clock.Next(), LikedAt: older.LikedAt}
}
