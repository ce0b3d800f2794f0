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

// Issue returns the register after a client's operation, and whether the edge
// changed. The operation always wins. The clock advances even if the state
// stays the same, so that a replay older than this operation loses to it.
func (r Register) Issue(liked bool, clock Clock, likedAt time.Time) (Register, bool) {
	if clock < r.Clock.Next() && r.Clock != 0 {
		clock = r.Clock.Next()
	}
	if r.Liked && liked {
		likedAt = r.LikedAt
	}
	return Register{Liked: liked, Clock: clock, LikedAt: likedAt}, r.Liked != liked
}

// Replay returns the register after an operation with a fixed clock, and
// whether the operation was newer than the register. On equal clocks the unlike
// wins. That rule is independent of arrival order, and every store can
// implement it, including Cassandra.
func (r Register) Replay(liked bool, clock Clock, likedAt time.Time) (Register, bool) {
	if clock < r.Clock || clock == r.Clock && (liked || !r.Liked) {
		return r, false
	}
	return Register{Liked: liked, Clock: clock, LikedAt: likedAt}, true
}

// Union combines two registers in a merge. The result is liked if either is,
// and keeps the earlier LikedAt. It takes the clock of the newer register (the
// unlike, on a tie). If the result differs from that register, the clock
// advances by a microsecond, so that one clock never stands for two states.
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
