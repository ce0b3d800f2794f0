package reactioncache

import (
	"time"

	"likectl/pkg/likes"
)

// LastKnown describes the newest state of an edge that an instance can find while the edge's database is down.
type LastKnown struct {
	// Confirmed means that the state comes from a source that every write updates, such as the edge's own entry in Redis.
	Confirmed bool
	// At is when this process's memory last knew the edge. It is zero if the state is from elsewhere.
	At time.Time
	// Own means that the state is this instance's write, and recent enough to be the write that the set has noted.
	Own bool
	// Unwatched means that a later write would have left no trace in the user's set.
	Unwatched bool
}

// Outdated reports whether the database may have a later write. The reaction is then unknown, and must not be answered
// from the old state. set is the user's last cached set, if there is one.
func (k LastKnown) Outdated(set Set, item likes.Item) bool {
	switch {
	case k.Confirmed:
		return false
	case set.MayHideWrite(item, k.At):
		return true
	default:
		return !k.Own && (set.Noted(item) || k.Unwatched)
	}
}

// UnknownReaction returns the error for a reaction that has no reliable state during an outage. It is never "not liked".
func UnknownReaction(item likes.Item, cause error) error {
	return likes.Errorf(likes.ErrUnavailable, "whether the user likes %v is not known while its database is down: %w", item, cause)
}
