package tier2

import (
	"time"

	"likectl/pkg/likes"
)

// Timing overrides the protocol's intervals.
type Timing struct {
	// Blind, if it is not 0, is how long after its last pass an instance reads the
	// cache.
	Blind time.Duration
	// NearFresh and Board, if not 0, set the in-process cache TTL and how long a fetch may be joined.
	NearFresh, Board time.Duration
	// ReadTimeout, if it is not 0, is what a read waits for the primary.
	ReadTimeout time.Duration
	// NoMargin: spooled operations do not step over the clocks' errors.
	NoMargin bool
	// Busy: a user's set is read for a single item, and two writes are a bulk.
	Busy bool
}

// StartTimed is Start with another timing.
func StartTimed(d Deps, contract likes.Contract, cfg Config, hooks Hooks, t Timing) (*Service, error) {
	std := standard()
	std.board = t.Board
	if t.Busy {
		std.setItems, std.bulk = 1, 2
	}
	if t.Blind != 0 {
		std.blind = t.Blind
	}
	if t.NearFresh != 0 {
		std.nearFresh = t.NearFresh
	}
	if t.ReadTimeout != 0 {
		std.readTimeout = t.ReadTimeout
	}
	if t.NoMargin {
		std.spoolMargin = 0
	}
	return start(d, contract, cfg, hooks, std)
}
