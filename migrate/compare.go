package migrate

import (
	"context"
	"fmt"
	"slices"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
)

// maxSuspects is how many mismatched edges are collected before they are compared again.
const maxSuspects = 5000

// Verify implements [Move]. It scans each end and looks the registers up in the other. Under
// traffic many differ for a moment, so a difference counts only if it outlasts a drain.
func (m *Relayed) Verify(ctx context.Context, j *Job, v *Verification) error {
	serving := j.Record.Serving()
	total, err := m.Ends[serving].Estimate(ctx)
	if err != nil {
		return err
	}
	j.Begin(ctx, "comparing edges", 0, 2*total)
	for _, e := range []End{serving, serving.Other()} {
		var suspects []likes.Edge
		settle := func(ctx context.Context, t *ranges.Totals) error {
			defer func() { suspects = suspects[:0] }()
			return m.judge(ctx, j, v.Repair, t, suspects)
		}
		w := ranges.Edges(fmt.Sprint("edges ", e), m.Ends[e], min(scanPage, j.Record.MaxRate), func(ctx context.Context, rs []store.SlotEdge, t *ranges.Totals) (err error) {
			if suspects, err = m.suspect(ctx, suspects, rs, e.Other(), e == serving); err != nil || len(suspects) < maxSuspects {
				return err
			}
			return settle(ctx, t)
		})
		w.Settle = settle
		if err := j.Compare(ctx, v, w); err != nil {
			return err
		}
	}
	for _, end := range m.Ends {
		if err := VerifyCounts(ctx, j, end.Counts(), v); err != nil {
			return err
		}
	}
	return nil
}

// suspect collects edges whose state differs in one tier. After the first scan it collects only missing edges, since
// the others were already compared.
func (m *Relayed) suspect(ctx context.Context, suspects []likes.Edge, rs []store.SlotEdge, in End, first bool) ([]likes.Edge, error) {
	edges := tables.Map(rs, func(r store.SlotEdge) likes.Edge { return r.Edge })
	there, err := m.get(ctx, in, edges)
	for i := 0; err == nil && i < len(rs); i++ {
		if !there[i].Erased && !equal(rs[i].Register, there[i].Register) && (first || there[i].Clock == 0) {
			suspects = append(suspects, edges[i])
		}
	}
	return suspects, err
}

func equal(a, b likes.Register) bool {
	return a.Clock == b.Clock && a.Liked == b.Liked && (!a.Liked || a.LikedAt.Equal(b.LikedAt))
}

func (m *Relayed) get(ctx context.Context, in End, edges []likes.Edge) ([]store.EdgeAt, error) {
	out := make([]store.EdgeAt, 0, len(edges))
	for some := range slices.Chunk(edges, likes.MaxRead) {
		n := len(out)
		out = out[:n+len(some)]
		if err := retry.Do(ctx, func() error { return m.Ends[in].Get(ctx, some, out[n:]) }); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// both reads edges from the serving tier and from the standby.
func (m *Relayed) both(ctx context.Context, serving End, edges []likes.Edge) (own, other []store.EdgeAt, err error) {
	if own, err = m.get(ctx, serving, edges); err == nil {
		other, err = m.get(ctx, serving.Other(), edges)
	}
	return own, other, err
}

// judge compares edges before and after a drain. Afterwards, each end's register must be at least as
// new as the other end's was before, however often the edge is written meanwhile.
func (m *Relayed) judge(ctx context.Context, j *Job, repair bool, t *ranges.Totals, edges []likes.Edge) error {
	if len(edges) == 0 {
		return nil
	}
	serving := j.Record.Serving()
	ownBefore, otherBefore, err := m.both(ctx, serving, edges)
	for _, e := range []End{serving, serving.Other()} {
		if err == nil {
			err = m.Drain(ctx, j, e)
		}
	}
	if err != nil {
		return err
	}
	own, other, err := m.both(ctx, serving, edges)
	if err != nil {
		return err
	}
	var repairs []store.SlotEdge
	for i, e := range edges {
		a, b := own[i].Register, other[i].Register
		lagging := b.Clock >= ownBefore[i].Clock && a.Clock >= otherBefore[i].Clock && a.Clock != b.Clock
		if own[i].Erased || a.Clock == store.Gone || other[i].Erased || equal(a, b) || lagging {
			continue
		}
		t.Found(repair, "%s: %s in tier %d", Describe(e), difference(a, b), j.Record.Side(serving.Other()).Tier)
		if b.Clock >= a.Clock { // the serving tier's state must win in both
			a.Clock = min(b.Clock.Next(), likes.MaxClock)
		}
		repairs = append(repairs, store.SlotEdge{Edge: e, Register: a})
	}
	for _, e := range []End{serving, serving.Other()} {
		if err == nil && repair && len(repairs) > 0 {
			if err = m.send(ctx, e, tables.Map(repairs, tables.Replay)); err == nil {
				err = AwaitApplied(ctx, j, m.Ends[e])
			}
		}
	}
	return err
}

// difference says how a standby's register differs from the one that serves.
func difference(own, other likes.Register) string {
	switch {
	case other.Clock == 0:
		return "an edge is missing"
	case own.Clock == 0:
		return "there is an extra edge"
	case own.Liked != other.Liked:
		return fmt.Sprintf("an edge is flipped to liked=%t", other.Liked)
	default:
		return "an edge has another time"
	}
}
