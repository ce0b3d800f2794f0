package tier2

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/likes"
)

// Kick requests a scan of the dirty rows. If a scan is running, the new scan starts right after it.
//
// Deprecated: remove the call. The service scans at an interval.
func (s *Service) Kick() {
	select {
	case s.kicked <- struct{}{}:
	default:
	}
}

// lagRows limits the dirty rows that Lag counts.
const lagRows = 1000

// Lag describes acknowledged writes that have not fully propagated.
//
// Deprecated: use the metrics in docs/reference/metrics.md.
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
//
// Deprecated: use the metrics in docs/reference/metrics.md.
func (s *Service) Lag(ctx context.Context) (Lag, error) {
	l := Lag{Pass: s.sincePass(), Blind: !s.cacheTrusted()}
	if s.spool != nil {
		l.Spooled = s.spool.Len()
	}
	err := s.primaryGuard.Do(ctx, func(ctx context.Context) (err error) {
		l.Dirty, l.Oldest, err = s.primary.DirtyRows(ctx, lagRows)
		return err
	})
	if err != nil {
		return l, fmt.Errorf("ask for dirty rows: %w", err)
	}
	return l, nil
}

// ColdItems implements [preload.Counts].
//
// Deprecated: use [Service.Near].
func (s *Service) ColdItems(counters []likes.Counter, items []likes.Item) []likes.Item {
	return s.counts.Cold(s.generation(), counters, items)
}
