package regionsync

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/event"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
	"likectl/tiers/tier5"
)

// stalledAfter is the timeout for work that makes no progress.
const stalledAfter = time.Minute

// scan calls f with every page of a region's registers.
func scan(ctx context.Context, s *tier5.Stores, f func([]store.SlotEdge) error) error {
	return tables.WalkEdges(ctx, s.Registers, nil, scanPage, func(rs []store.SlotEdge, _ []byte) error { return f(rs) })
}

// replay appends another region's registers to a region's log, marked so that they are not mirrored.
func replay(ctx context.Context, to *tier5.Stores, origin string, rs []store.SlotEdge) error {
	return retry.Do(ctx, func() error {
		return event.AppendTo(ctx, to.Log, to.Layout, tables.Map(rs, tables.Replay), map[string]string{store.Mirrored: origin})
	})
}

// awaitApplied waits until a region's edge store has every record now in its log.
func awaitApplied(ctx context.Context, s *tier5.Stores) error {
	ends, err := s.Log.Bounds(ctx)
	for before, moved := int64(0), time.Now(); err == nil; err = retry.Sleep(ctx, 100*time.Millisecond) {
		var left int64
		if left, err = unapplied(ctx, s, ends); err != nil {
			break
		}
		switch {
		case left == 0:
			return nil
		case left != before:
			before, moved = left, time.Now()
		case time.Since(moved) > stalledAfter:
			return likes.Errorf(likes.ErrUnavailable, "region %s has %d records in its log and has applied none for %v; check that an aggregator runs there", s.Region, left, stalledAfter)
		}
	}
	return fmt.Errorf("region %s: %w", s.Region, err)
}

// unapplied returns the number of records below the given offsets that have not reached a region's edge store.
func unapplied(ctx context.Context, s *tier5.Stores, ends []store.LogBounds) (left int64, err error) {
	applied, err := s.Flush(ctx)
	for p := range min(len(ends), len(applied)) {
		left += max(0, ends[p].End-max(ends[p].First, applied[p]))
	}
	return left, err
}
