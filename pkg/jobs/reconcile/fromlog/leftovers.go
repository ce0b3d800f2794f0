package fromlog

import (
	"context"
	"slices"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// splitDatabase keeps its edges in a separate store. A restored snapshot of that store can have wrong rows which a replay
// does not replace.
type splitDatabase interface {
	FindLeftovers(ctx context.Context, writes []store.Write) ([]store.SlotEdge, error)
	MendLeftovers(ctx context.Context, rows []store.SlotEdge) error
}

// leftovers finds and repairs such rows among the edges of the writes, which must be sorted. It skips the lost edges.
func (p *pass) leftovers(ctx context.Context, c int, ops []op, writes []store.Write, lost []lostEdge) error {
	db, ok := p.Databases[c].(splitDatabase)
	if !ok {
		return nil
	}
	stored := slices.DeleteFunc(slices.Clone(writes), func(w store.Write) bool {
		_, isLost := slices.BinarySearchFunc(lost, w.Edge, func(l lostEdge, e likes.Edge) int { return l.Edge.Compare(e) })
		_, reported := p.listed[w.Edge]
		return isLost || reported
	})
	for some := range slices.Chunk(stored, repairBatch) {
		var rows []store.SlotEdge
		err := retry.Do(ctx, func() (err error) {
			rows, err = db.FindLeftovers(ctx, some)
			return err
		})
		if err == nil && len(rows) > 0 {
			err = p.mend(ctx, c, db, rows, ops, writes)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// mend repairs and reports rows. In a dry run it only reports them.
func (p *pass) mend(ctx context.Context, c int, db splitDatabase, rows []store.SlotEdge, ops []op, writes []store.Write) error {
	state := Found
	if !p.config.DryRun {
		if err := retry.Do(ctx, func() error { return db.MendLeftovers(ctx, rows) }); err != nil {
			return err
		}
		state = Repaired
		p.compareAgain(rows)
	}
	offsets := edgePlaces(ops, writes)
	for _, r := range rows {
		p.list(r.Edge)
		i, _ := slices.BinarySearchFunc(writes, r.Edge, func(w store.Write, e likes.Edge) int { return w.Edge.Compare(e) })
		err := p.reportDifference(Difference{
			Kind: Edge, State: state, Database: c, Edge: r.Edge, Partition: p.partition, Offset: offsets[r.Edge],
			Log: likes.Register{Liked: writes[i].Liked, Clock: writes[i].Clock, LikedAt: writes[i].LikedAt}, Stored: r.Register,
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// compareAgain makes the scan recount the counters of rows, even if it has done so before.
func (w *Walk) compareAgain(rows []store.SlotEdge) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range rows {
		delete(w.compared, store.KeyOf(r.Edge))
	}
}
