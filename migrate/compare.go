package migrate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Verify implements [Move]. It scans the edges of each tier and looks them up in the other tier. Under traffic, many
// edges differ briefly. A difference is reported only if it remains after both tiers have applied their pending writes.
func (m *Relayed) Verify(ctx context.Context, j *Job, v *Verification) error {
	serving := j.Record.Serving()
	total, err := m.estimate(ctx, serving)
	if err != nil {
		return err
	}
	var copied ranges.Totals
	if err := j.Load(ctx, backfillCheckpoint, &copied); err != nil {
		return err
	}
	// Both tiers hold the same rows, so each pass has counted them for the next.
	total = max(total, copied.Rows)
	for _, e := range []End{serving, serving.Other()} {
		before := v.Checked
		j.Begin(ctx, workComparingEdges, 0, total)
		if err := j.Compare(ctx, v, m.comparing(j, e, v.Repair)); err != nil {
			return err
		}
		total = v.Checked - before
		if e == serving {
			v.Edges = total
		}
	}
	for _, end := range m.Ends {
		if err := VerifyCounts(ctx, j, end.Counts(), v); err != nil {
			return err
		}
	}
	return nil
}

// suspects maps each edge that differed during the scan to its clocks in the source and the target.
type suspects map[likes.Edge][2]likes.Clock

// comparing returns the work that scans the edges of tier e and looks them up in the other tier. The caller scans the
// serving tier first, which covers every edge that both tiers have. The scan of the standby tier therefore reports only
// edges that the serving tier lacks.
func (m *Relayed) comparing(j *Job, e End, repair bool) ranges.Work {
	found := suspects{}
	w := m.scanning(j, fmt.Sprint("edges ", e), e, func(ctx context.Context, rs []store.SlotEdge) error {
		return m.lookup(ctx, e.Other(), rs, func(r store.SlotEdge, has likes.Register) {
			if !equal(r.Register, has) && (e == j.Record.Serving() || has.Clock == 0) {
				var clocks [2]likes.Clock
				clocks[e], clocks[e.Other()] = r.Clock, has.Clock
				found[r.Edge] = clocks
			}
		})
	})
	w.Settle = func(ctx context.Context, t *ranges.Totals) error {
		defer clear(found)
		return m.recheckSuspects(ctx, j, repair, t, found)
	}
	return w
}

func equal(a, b likes.Register) bool {
	return a.Clock == b.Clock && a.Liked == b.Liked && (!a.Liked || a.LikedAt.Equal(b.LikedAt))
}

func (m *Relayed) lookup(ctx context.Context, in End, rs []store.SlotEdge, f func(store.SlotEdge, likes.Register)) error {
	return tables.Lookup(ctx, rs, func(edges []likes.Edge, out []store.EdgeAt) error { return m.Ends[in].Get(ctx, edges, out) }, f)
}

// recheckSuspects waits until both tiers have applied their pending writes, and then compares the suspect edges again.
// A client may write an edge meanwhile, so the edge's timestamps may still differ.
// Such an edge passes if each tier has reached the timestamp that the other tier had during the scan.
func (m *Relayed) recheckSuspects(ctx context.Context, j *Job, repair bool, t *ranges.Totals, before suspects) error {
	if len(before) == 0 {
		return nil
	}

	// Read the edges from the serving tier.
	var own []store.SlotEdge
	serving := j.Record.Serving()
	edges := tables.Map(slices.SortedFunc(maps.Keys(before), likes.Edge.Compare), func(e likes.Edge) store.SlotEdge { return store.SlotEdge{Edge: e} })
	err := cmp.Or(m.Drain(ctx, j, serving), m.Drain(ctx, j, serving.Other()), m.lookup(ctx, serving, edges, func(r store.SlotEdge, has likes.Register) {
		own = append(own, store.SlotEdge{Edge: r.Edge, Register: has})
	}))
	if err != nil {
		return err
	}

	// Compare them with the other tier.
	var repairs []store.SlotEdge
	err = m.lookup(ctx, serving.Other(), own, func(a store.SlotEdge, b likes.Register) {
		lagging := b.Clock >= before[a.Edge][serving] && a.Clock >= before[a.Edge][serving.Other()] && a.Clock != b.Clock
		if a.Clock == store.Gone || equal(a.Register, b) || lagging {
			return
		}
		t.Found(repair, "%s: %s in tier %d", Describe(a.Edge), difference(a.Register, b), j.Record.Side(serving.Other()).Tier)
		if b.Clock >= a.Clock { // raise the clock, so that the serving tier's state wins in both tiers
			a.Clock = min(b.Clock.Next(), likes.MaxClock)
		}
		repairs = append(repairs, a)
	})
	if err != nil || !repair || len(repairs) == 0 {
		return err
	}

	for _, e := range []End{serving, serving.Other()} {
		if err := m.send(ctx, e, tables.Map(repairs, tables.Replay)); err != nil {
			return err
		}
		if err := AwaitApplied(ctx, j, m.Ends[e]); err != nil {
			return err
		}
	}
	return nil
}

// difference describes how the standby's register differs from the serving tier's.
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
