package tier4

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// UpdateStored advances s, given the database's epoch and offsets. A window is stored once a later one has committed, or
// its redo record is deleted.
func (l *Ledger) UpdateStored(ctx context.Context, s *store.StoredOffsets, epoch likes.Epoch, counted []int64) error {
	if s.Next == nil || s.Epoch != epoch {
		*s = store.StoredOffsets{Next: make([]int64, len(counted)), Epoch: epoch, Counted: counted}
	}
	q := store.CountQuery{Topic: l.cfg.Topic, Redo: true}
	for p, next := range counted {
		if next > s.Counted[p] {
			s.Next[p] = s.Counted[p]
		} else if s.Next[p] < next {
			q.Partitions = append(q.Partitions, p)
		}
	}
	if s.Counted = counted; len(q.Partitions) == 0 {
		return nil
	}
	snap, err := l.Database.ReadCounts(ctx, q)
	for i, p := range q.Partitions {
		if err == nil && snap.Epoch == epoch && len(snap.Redo[i]) == 0 {
			s.Next[p] = counted[p]
		}
	}
	return err
}

// FlushEdge copies an edge to the edge store if it is in a redo record, so that lists include it.
func (l *Ledger) FlushEdge(ctx context.Context, e likes.Edge) error {
	snap, err := l.ReadCounts(ctx, store.CountQuery{Topic: l.cfg.Topic, Partitions: []int{l.cfg.Layout.Partition(e)}, Redo: true})
	if err != nil {
		return err
	}
	r := redo(snap.Redo[0])
	if i := r.search(e); i < r.len() && r.at(i).Edge == e {
		return l.put(ctx, []store.SlotEdge{r.at(i)})
	}
	return nil
}
