package regionsync

import (
	"context"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/event"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
	"likectl/tiers/tier5"
)

const (
	// scanPage is how many registers are read at a time.
	scanPage = 1000
	// maxSuspects is how many differences are gathered before they are checked again.
	maxSuspects = 100_000
	// stalledAfter is how long a log that is not being applied is waited for.
	stalledAfter = time.Minute
)

// Comparison is how one region's edges compare with another's.
type Comparison struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Edges is how many From has, unlikes included, and Missing how many of those To lacks or has
	// in an older state.
	Edges   int64 `json:"edges"`
	Missing int64 `json:"missing"`
}

// Verification compares the edges of all regions.
type Verification struct {
	Regions []*tier5.Stores
	// Grace is how long an edge may take to arrive before it counts as missing.
	Grace time.Duration
	// Repair appends what a region lacks to its log. These are replays under their own clocks, so
	// they never undo a newer operation.
	Repair bool
	// Progress is told of the edges as they are read.
	Progress func(edges int)
}

// Run returns a comparison for each ordered pair of regions.
func (v Verification) Run(ctx context.Context) (all []Comparison, err error) {
	for _, from := range v.Regions {
		var pairs []*pair
		for _, to := range v.Regions {
			if to != from {
				pairs = append(pairs, &pair{Comparison: Comparison{From: from.Region, To: to.Region}, to: to})
			}
		}
		if err := awaitApplied(ctx, from); err != nil {
			return all, err
		}
		err := scan(ctx, from, func(rs []store.SlotEdge) error {
			v.Progress(len(rs))
			for _, p := range pairs {
				some, err := missing(ctx, p.to, rs)
				if p.Edges, p.suspects = p.Edges+int64(len(rs)), append(p.suspects, some...); err == nil && len(p.suspects) >= maxSuspects {
					err = v.judge(ctx, p)
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
		for _, p := range pairs {
			if err == nil {
				err = v.judge(ctx, p)
			}
		}
		if err != nil {
			return all, err
		}
		for _, p := range pairs {
			all = append(all, p.Comparison)
		}
	}
	return all, nil
}

type pair struct {
	Comparison
	to       *tier5.Stores
	suspects []store.SlotEdge
}

// judge counts and repairs the suspects that are still missing after the grace period.
func (v Verification) judge(ctx context.Context, p *pair) error {
	if len(p.suspects) == 0 {
		return nil
	}
	if err := retry.Sleep(ctx, v.Grace); err != nil {
		return err
	}
	if err := awaitApplied(ctx, p.to); err != nil {
		return err
	}
	for some := range slices.Chunk(p.suspects, scanPage) {
		some, err := missing(ctx, p.to, some)
		if p.Missing += int64(len(some)); err == nil && v.Repair {
			err = replay(ctx, p.to, p.From, some)
		}
		if err != nil {
			return err
		}
	}
	if p.suspects = nil; v.Repair {
		return awaitApplied(ctx, p.to)
	}
	return nil
}

// missing returns the registers that would change a region's edges.
func missing(ctx context.Context, s *tier5.Stores, rs []store.SlotEdge) (newer []store.SlotEdge, err error) {
	differ, err := tables.Newer(ctx, rs, func(edges []likes.Edge, at []store.EdgeAt) error {
		has := make([]likes.Register, len(edges))
		err := s.Registers.Get(ctx, edges, has)
		for i := range has {
			at[i].Register = has[i]
		}
		return err
	})
	if len(differ) == 0 {
		return nil, err
	}
	q := store.CountQuery{Topic: s.Topic, Users: tables.Map(differ, func(r store.SlotEdge) likes.UserID { return r.User })}
	snap, err := s.Databases[0].ReadCounts(ctx, q)
	if err != nil {
		return nil, fmt.Errorf("region %s: %w", s.Region, err)
	}
	for i, r := range differ {
		if snap.Floors[i] == store.NotErased {
			newer = append(newer, r)
		}
	}
	return newer, nil
}

// scan calls f with every page of a region's registers.
func scan(ctx context.Context, s *tier5.Stores, f func([]store.SlotEdge) error) error {
	return tables.WalkEdges(ctx, s.Registers, nil, scanPage, func(rs []store.SlotEdge, _ []byte) error { return f(rs) })
}

// replay appends another region's registers to a region's log, marked so that they stay there.
func replay(ctx context.Context, to *tier5.Stores, origin string, rs []store.SlotEdge) error {
	return retry.Do(ctx, func() error {
		return event.AppendTo(ctx, to.Log, to.Layout, tables.Map(rs, tables.Replay), map[string]string{store.Mirrored: origin})
	})
}

// awaitApplied returns when a region's registers have all that its log has now.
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

// unapplied returns how many records before these ends of its log a region's registers lack.
func unapplied(ctx context.Context, s *tier5.Stores, ends []store.LogBounds) (left int64, err error) {
	applied, err := s.Flush(ctx)
	for p := range min(len(ends), len(applied)) {
		left += max(0, ends[p].End-max(ends[p].First, applied[p]))
	}
	return left, err
}
