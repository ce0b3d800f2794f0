package tier4

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// prepare does the reads that window w needs. First it copies the stored redo records to the edge store, because w will
// replace those records. Then, for each write, it reads the user's erasure state and the edge's current register. The
// caller must call the returned function after the commit succeeds.
func (l *Ledger) prepare(ctx context.Context, w store.Window) (floors []store.ErasureState, old []likes.Register, committed func(), err error) {
	q := store.CountQuery{Topic: w.Topic, Redo: !l.allWritten(w.Advances)}
	for _, a := range w.Advances {
		q.Partitions = append(q.Partitions, a.Partition)
	}
	edges := make([]likes.Edge, len(w.Writes))
	for i := range w.Writes {
		edges[i] = w.Writes[i].Edge
		q.Users = append(q.Users, edges[i].User)
	}

	read := l.readInTurn
	if len(edges) == 0 {
		read = l.Database.ReadCounts
	}
	snap, err := read(ctx, q)
	if err != nil {
		return nil, nil, nil, err
	}

	// Copy the redo records that are not in the edge store yet. An epoch of 0 keeps the Bloom filter from being used.
	epoch := l.filterEpoch(&snap)
	for i, a := range w.Advances {
		if snap.Next[i] != a.From { // the offset has moved, so the database will reject this window
			epoch = 0
		}
		if l.written(a.Partition, position{a.Epoch, a.From}) {
			snap.Redo[i] = nil
		}
	}
	if err := l.writeRedo(ctx, snap.Redo); err != nil {
		return nil, nil, nil, err
	}

	if !l.cfg.Breaker.Up() && len(edges) > 0 { // the edge store is down: force a read that fails, so that nothing is counted
		epoch = 0
	}
	absent, committed := l.cfg.Filter.Add(ctx, epoch, w.Advances, edges)
	var unknown []int
	for i := range edges {
		// For an unlike, read the register even if the Bloom filter rules it out. Erasures and repairs use unlikes, and
		// must also remove edges that were written without the log, which the filter does not know.
		if !absent[i] || !w.Writes[i].Liked {
			unknown = append(unknown, i)
		}
	}
	found, err := l.get(ctx, pick(edges, unknown))
	if err != nil {
		return nil, nil, nil, err
	}
	l.cfg.Looked(ForCount, len(edges)-len(unknown), len(unknown))

	old = make([]likes.Register, len(edges))
	for n, i := range unknown {
		old[i] = found[n]
	}
	return snap.ErasureStates, old, committed, nil
}
