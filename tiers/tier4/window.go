package tier4

import (
	"cmp"
	"context"
	"slices"
	"time"

	"likectl/pkg/base/killpoint"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
)

// CommitWindow implements [store.Ledger], following the steps in the package documentation. After ErrUncertain, the window
// may be committed although its edges are not yet in the edge store.
func (l *Ledger) CommitWindow(ctx context.Context, w store.Window) (store.Committed, error) {
	if err := w.Check(); err != nil {
		return store.Committed{}, err
	}
	if len(w.Writes) == 0 && l.allWritten(w.Advances) {
		return l.commitWithoutEdges(ctx, w)
	}

	began := time.Now()
	floors, old, committed, err := l.prepare(ctx, w)
	if err != nil {
		return store.Committed{}, err
	}
	if err := l.markSkipped(ctx, w, floors, old); err != nil {
		return store.Committed{}, err
	}

	counts, changed, replaced := l.decide(w, floors, old)
	l.addWriters(w.Advances, 1)
	defer l.addWriters(w.Advances, -1)
	opened := time.Now()
	done, err := l.CommitCounts(ctx, counts)
	if err != nil {
		return store.Committed{}, err
	}
	transaction := time.Since(opened)
	committed()
	if l.cfg.Observer != nil {
		l.cfg.Observer.Committed(w.Writes)
	}

	killpoint.Here("before registers")
	if err := l.put(ctx, changed, replaced...); err != nil {
		return store.Committed{}, registersError{likes.Errorf(likes.ErrUncertain, "a window is counted, and its edges are written later: %v", err)} // %v hides the cause's error kind
	}
	l.markWritten(counts)

	done.Applied += len(changed)
	done.Outside = time.Since(began) - transaction
	nameStripes(done.Changed, counts.Deltas)
	return done, nil
}

// commitWithoutEdges commits a window that needs no reading, such as one that only passes the records of other databases. The
// filters may follow afterwards, since the window adds nothing to them. Until then they rule out nothing.
func (l *Ledger) commitWithoutEdges(ctx context.Context, w store.Window) (store.Committed, error) {
	counts := store.CountWindow{Window: w, Redo: make([][]byte, len(w.Advances))}
	done, err := l.CommitCounts(ctx, counts)
	if err != nil {
		return store.Committed{}, err
	}
	l.markWritten(counts)
	_, committed := l.cfg.Filter.Add(ctx, done.Epoch, w.Advances, nil)
	committed()
	return done, nil
}

// markSkipped inserts a dirty row for the first writes to edges of erased users. They are in the cache, and the erasure
// finds no edges for them.
func (l *Ledger) markSkipped(ctx context.Context, w store.Window, floors []store.ErasureState, old []likes.Register) error {
	var skipped []store.CacheKey
	for i := range w.Writes {
		if floors[i] == store.Erased && old[i].Clock == 0 && w.Writes[i].Clock != likes.MaxClock { // that clock is the erasure's own
			skipped = append(skipped, w.Writes[i].Edge)
		}
	}
	if len(skipped) == 0 {
		return nil
	}
	if db := l.cfg.Edits; db != nil {
		return db.MarkDirty(ctx, skipped)
	}
	return nil
}

// decide computes a window's effects without storing them. It returns the changes for the database, the changed
// registers for the edge store, and their earlier states. If a user is erased, any write by that user deletes the edge.
func (l *Ledger) decide(w store.Window, floors []store.ErasureState, old []likes.Register) (c store.CountWindow, changed []store.SlotEdge, replaced []likes.Register) {
	c = store.CountWindow{Window: w, Redo: make([][]byte, len(w.Advances))}
	c.Writes = nil
	changed = make([]store.SlotEdge, 0, len(w.Writes))
	sources := make([]int, 0, len(w.Writes)) // for each changed register, its index in w.Writes

	for i, write := range w.Writes {
		now, applied := write.Over(old[i], true)
		if floors[i] == store.Erased {
			now = likes.Register{Clock: store.Gone}
			applied = old[i].Clock != 0
			if applied {
				c.Removed = append(c.Removed, store.SlotEdge{Edge: write.Edge, Register: old[i]})
			}
		}
		if !applied {
			continue
		}

		e := store.SlotEdge{Edge: write.Edge, Register: now}
		partition := l.cfg.Layout.Partition(write.Edge)
		at, _ := slices.BinarySearchFunc(w.Advances, partition, func(a store.Advance, p int) int { return a.Partition - p })
		c.Redo[at] = redo(c.Redo[at]).add(e)
		changed = append(changed, e)
		sources = append(sources, i)
		if now.Liked != old[i].Liked {
			c.Deltas = append(c.Deltas, store.Delta{Key: store.KeyOf(e.Edge), Stripe: l.cfg.Layout.StripeOf(partition), N: one(now.Liked) - one(old[i].Liked)})
		}
	}

	c.Deltas = sum(c.Deltas)
	if len(changed) > 0 {
		c.Changes = func() []byte {
			entries := make([]byte, 0, len(changed)*outbox.EntrySize)
			for n, i := range sources {
				entries = outbox.Written(changed[n].Edge, old[i], changed[n].Register, w.Writes[i].Cause).Append(entries)
			}
			return entries
		}
	}
	return c, changed, pick(old, sources)
}

// sum adds up the deltas that have the same counter and stripe, and returns the sums in sorted order.
func sum(deltas []store.Delta) []store.Delta {
	order := func(a, b store.Delta) int { return cmp.Or(a.Compare(b.Key), a.Stripe-b.Stripe) }
	slices.SortFunc(deltas, order)
	sums := deltas[:0]
	for _, d := range deltas {
		if last := len(sums) - 1; last >= 0 && order(sums[last], d) == 0 {
			sums[last].N += d.N
		} else {
			sums = append(sums, d)
		}
	}
	return sums
}

// nameStripes sets the Stripe field of each changed count to a stripe that the window wrote to. The aggregator uses the
// field to find the partition that must update the cache.
func nameStripes(changed []store.Counted, deltas []store.Delta) {
	for i := range changed {
		c := &changed[i]
		if _, stripe := c.Whole(); stripe >= 0 {
			c.Stripe = stripe
		} else if at, ok := slices.BinarySearchFunc(deltas, c.Key, store.Delta.Compare); ok {
			c.Stripe = deltas[at].Stripe
		}
	}
}
