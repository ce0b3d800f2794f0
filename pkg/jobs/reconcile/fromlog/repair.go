package fromlog

import (
	"context"
	"errors"
	"slices"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// repairEdges writes the lost edges to database c, and reports each one as a
// difference. In a dry run it only reports them.
func (p *pass) repairEdges(ctx context.Context, c int, lost []lostEdge) error {
	for some := range slices.Chunk(lost, repairBatch) {
		states, errs := make([]State, len(some)), make([]error, len(some))
		if !p.config.DryRun {
			if err := p.replay(ctx, c, some, states, errs); err != nil {
				return err
			}
		}
		for i, l := range some {
			if states[i] == gone { // the user was erased after the comparison
				p.add(func(sum *Summary) { sum.Erased++ })
				continue
			}
			err := p.reportDifference(Difference{
				Kind: Edge, State: states[i], Err: errs[i], Database: c, Edge: l.Edge, Partition: p.partition, Offset: l.offset,
				Log: likes.Register{Liked: l.Liked, Clock: l.Clock, LikedAt: l.LikedAt}, Stored: l.stored,
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// gone marks an edge whose user was erased during the scan. It is not reported.
const gone State = 255

// replay writes the lost edges, which must be sorted, to database c. If the database rejects the
// batch, replay retries each half separately, so that one bad edge does not block the others.
func (p *pass) replay(ctx context.Context, c int, lost []lostEdge, states []State, errs []error) error {
	writes, out := make([]store.Write, len(lost)), make([]store.Written, len(lost))
	for i := range lost {
		writes[i] = lost[i].Write
	}
	err := retry.Do(ctx, func() error {
		return p.Databases[c].Commit(ctx, store.Commit{Replay: true, Writes: writes}, out)
	})
	if errors.Is(err, likes.ErrInvalid) {
		if half := len(lost) / 2; half > 0 {
			return errors.Join(p.replay(ctx, c, lost[:half], states[:half], errs[:half]), p.replay(ctx, c, lost[half:], states[half:], errs[half:]))
		}
		states[0], errs[0] = Refused, err
		return nil
	}
	if err != nil {
		return err
	}
	for i, w := range out {
		switch {
		case w.Erased:
			states[i] = gone
		case w.Applied:
			states[i] = Repaired
		default:
			states[i] = Overtaken
		}
	}
	return nil
}

// repairEvents adds the lost events to database c, and reports each one as a
// difference. In a dry run it only reports them.
func (p *pass) repairEvents(ctx context.Context, c int, lost []lostEvent) error {
	for some := range slices.Chunk(lost, repairBatch) {
		states, errs := make([]State, len(some)), make([]error, len(some))
		if !p.config.DryRun {
			if err := p.count(ctx, c, some, states, errs); err != nil {
				return err
			}
		}
		for i, l := range some {
			err := p.reportDifference(Difference{
				Kind: Event, State: states[i], Err: errs[i], Database: c, Edge: likes.Edge{Counter: l.Counter, Item: l.Item},
				Partition: p.partition, Offset: l.offset, Event: l.Event,
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// count adds the lost events, which must be sorted, to database c. If the database
// rejects the batch, count retries each half separately.
func (p *pass) count(ctx context.Context, c int, lost []lostEvent, states []State, errs []error) error {
	adds, out := make([]store.Add, len(lost)), make([]store.Added, len(lost))
	for i := range lost {
		adds[i] = lost[i].Add
	}
	err := retry.Do(ctx, func() error { return p.Databases[c].Add(ctx, adds, nil, out) })
	if errors.Is(err, likes.ErrInvalid) {
		if half := len(lost) / 2; half > 0 {
			return errors.Join(p.count(ctx, c, lost[:half], states[:half], errs[:half]), p.count(ctx, c, lost[half:], states[half:], errs[half:]))
		}
		states[0], errs[0] = Refused, err
		return nil
	}
	if err != nil {
		return err
	}
	for i, a := range out {
		if states[i] = Overtaken; a.New {
			states[i] = Repaired
		}
	}
	return nil
}
