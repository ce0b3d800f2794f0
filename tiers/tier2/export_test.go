package tier2

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/likes"
)

// Timing overrides the protocol's intervals.
type Timing struct {
	// Blind, if it is not 0, is how long after its last pass an instance reads the
	// cache.
	Blind time.Duration
	// LocalFresh and Board, if not 0, set the in-process cache TTL and how long a fetch may be joined.
	LocalFresh, Board time.Duration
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
	if t.LocalFresh != 0 {
		std.localFresh = t.LocalFresh
	}
	if t.ReadTimeout != 0 {
		std.readTimeout = t.ReadTimeout
	}
	if t.NoMargin {
		std.spoolMargin = 0
	}
	return start(d, contract, cfg, hooks, std)
}

// Lag describes acknowledged writes that have not fully propagated.
type Lag struct {
	// Dirty is the number of transactions that may not have reached the cache, up to a limit. Oldest is the age of the
	// oldest such transaction.
	Dirty  int
	Oldest time.Duration
	// Spooled is the number of operations in this instance's spool.
	Spooled int
	// Blind means that this instance bypasses the cache because its last complete scan of the dirty rows is too old. Pass
	// is the time since that scan began.
	Blind bool
	Pass  time.Duration
}

// Lag measures the current lag by querying the primary. With no dirty rows, an empty spool and no traffic, all reads
// are exact once the in-process cache has expired.
func (s *Service) Lag(ctx context.Context) (Lag, error) {
	l := Lag{Pass: s.sincePass(), Blind: !s.cacheTrusted()}
	if s.spool != nil {
		l.Spooled = s.spool.Len()
	}
	err := s.primaryBreaker.Do(ctx, func(ctx context.Context) (err error) {
		l.Dirty, l.Oldest, err = s.primary.DirtyRows(ctx, 1000)
		return err
	})
	if err != nil {
		return l, fmt.Errorf("ask for dirty rows: %w", err)
	}
	return l, nil
}
