package logtier

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/backlog"
)

// maxDirty limits the dirty rows that Lag counts.
const maxDirty = 1000

// Lag measures the acknowledged operations that have not reached every store.
type Lag struct {
	// Records is the number of unapplied log records.
	Records int64
	// Dirty is the number of changes that bypassed the log and may not have reached the cache.
	Dirty int
	// Spooled is the number of operations in this instance's spool.
	Spooled int
	// Blind means that this instance bypasses the cache for some partition.
	Blind bool
	// Told is the reference time up to which the cache is current.
	Told time.Time
}

// Lag measures the current lag by querying the log and all databases.
//
// Deprecated: use the metrics in docs/reference/metrics.md.
func (s *Service) Lag(ctx context.Context) (l Lag, err error) {
	if s.own.Spool != nil {
		l.Spooled = s.own.Spool.Len()
	}
	l.Told = s.Clock.Time().Add(-s.oldest(nil))

	var ends []store.LogBounds
	err = s.LogGuard.Do(ctx, func(ctx context.Context) error {
		ends, err = s.Log.Bounds(ctx)
		return err
	})
	if err != nil {
		return l, fmt.Errorf("ask where the log ends: %w", err)
	}

	home := &s.slots.Map().Home
	for c := range s.Clusters {
		err := s.on(ctx, c, func(ctx context.Context, db Database) error {
			next, err := s.applied(ctx, db)
			if err != nil {
				return err
			}
			for p, end := range ends {
				if s.layout.Holds(home, c, p) {
					l.Records += backlog.Records(end, next[p])
					l.Blind = l.Blind || !s.cacheTrusted(c, s.layout.GroupOf(p))
				}
			}
			dirty, _, err := db.DirtyRows(ctx, maxDirty)
			l.Dirty += dirty
			return err
		})
		if err != nil {
			return l, fmt.Errorf("ask database %d how far it is: %w", c, err)
		}
	}
	return l, nil
}

// ColdItems implements [preload.Counts].
//
// Deprecated: use [Service.Near].
func (s *Service) ColdItems(counters []likes.Counter, items []likes.Item) []likes.Item {
	return s.counts.Cold(s.generation(), counters, items)
}
