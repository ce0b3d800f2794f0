package tier4

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// A restored snapshot of the edge store can have two faults that applying the log again does not repair. Its tables are from
// different moments, so the one by user may lack a write that the one by item has. And it has the rows of users who were
// erased later.

// userReads is how many users' rows are read concurrently.
const userReads = 32

// FindLeftovers takes applied writes that the table by item does not lack. It returns the rows that contradict them: outdated
// ones in the table by user, and any row of a user whose erasure has finished.
func (s *Store) FindLeftovers(ctx context.Context, writes []store.Write) (found []store.SlotEdge, err error) {
	err = s.each(len(writes), func(i int) likes.Item { return writes[i].Edge.Item }, func(l *Ledger, at []int) error {
		some, err := s.leftoversIn(ctx, l, pick(writes, at))
		found = append(found, some...)
		return err
	})
	return found, err
}

func (s *Store) leftoversIn(ctx context.Context, l *Ledger, writes []store.Write) (found []store.SlotEdge, _ error) {
	var partitions set[int]
	q := store.CountQuery{Topic: l.cfg.Topic, Redo: true}
	edges := make([]likes.Edge, len(writes))
	for i, w := range writes {
		edges[i] = w.Edge
		partitions.add(l.cfg.Layout.Partition(w.Edge))
		q.Users = append(q.Users, w.Edge.User)
	}
	q.Partitions = partitions.list
	snap, err := l.ReadCounts(ctx, q) // first: a write that has left its redo record is in both tables
	if err != nil {
		return nil, err
	}

	erased, err := s.finishedErasures(ctx, q.Users, snap.ErasureStates)
	if err != nil {
		return nil, err
	}
	byUser, err := l.getByUser(ctx, edges)
	if err != nil {
		return nil, err
	}

	// Check the table by user. An erased user's edge that is not there may still be in the table by item.
	var ofErased []likes.Edge
	for i, w := range writes {
		pending := redo(snap.Redo[partitions.at[l.cfg.Layout.Partition(w.Edge)]])
		_, outdated := w.Over(pending.over(w.Edge, byUser[i]), true)
		switch gone := erased[w.Edge.User]; {
		case gone && byUser[i].Clock == 0:
			ofErased = append(ofErased, w.Edge)
		case gone, outdated && snap.ErasureStates[i] != store.Erased:
			found = append(found, store.SlotEdge{Edge: w.Edge, Register: byUser[i]})
		}
	}

	byItem, err := l.get(ctx, ofErased)
	if err != nil {
		return nil, err
	}
	for i, r := range byItem {
		if r.Clock != 0 {
			found = append(found, store.SlotEdge{Edge: ofErased[i], Register: r})
		}
	}
	return found, nil
}

func (s *Store) finishedErasures(ctx context.Context, users []likes.UserID, floors []store.ErasureState) (map[likes.UserID]bool, error) {
	finished := map[likes.UserID]bool{}
	for i, user := range users {
		if _, known := finished[user]; known || floors[i] != store.Erased {
			continue
		}
		at, _, err := s.Erasure(ctx, user)
		if err != nil {
			return nil, err
		}
		finished[user] = !at.Finished.IsZero()
	}
	return finished, nil
}

// getByUser is like get, but reads the table by user.
func (l *Ledger) getByUser(ctx context.Context, edges []likes.Edge) ([]likes.Register, error) {
	indexes := map[likes.Edge][]int{} // by counter and user
	for i, e := range edges {
		e.Item = likes.Item{}
		indexes[e] = append(indexes[e], i)
	}
	out := make([]likes.Register, len(edges))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(userReads)
	for of, at := range indexes {
		group.Go(func() error {
			items := make([]likes.Item, len(at))
			for n, i := range at {
				items[n] = edges[i].Item
			}
			found := make([]likes.Register, len(at))
			err := l.ask(ctx, func(ctx context.Context, r store.Registers) error {
				return r.GetOfUser(ctx, of.Counter, of.User, items, found)
			})
			for n, i := range at {
				out[i] = found[n]
			}
			return err
		})
	}
	return out, group.Wait()
}

// MendLeftovers corrects rows that [Store.FindLeftovers] has returned. Their counters need a recount afterwards.
func (s *Store) MendLeftovers(ctx context.Context, rows []store.SlotEdge) error {
	writes := make([]store.Write, len(rows))
	for i, r := range rows {
		writes[i].Edge = r.Edge
	}
	return s.each(len(writes), func(i int) likes.Item { return writes[i].Edge.Item }, func(l *Ledger, at []int) error {
		return s.mendIn(ctx, l, pick(writes, at))
	})
}

func (s *Store) mendIn(ctx context.Context, l *Ledger, writes []store.Write) error {
	floors, current, err := l.committed(ctx, writes)
	if err != nil {
		return err
	}
	var rows []store.SlotEdge
	var replays []likes.Mutation
	var erased set[likes.Edge] // by counter and user
	for i, w := range writes {
		switch {
		case floors[i] == store.Erased:
			rows = append(rows, store.SlotEdge{Edge: w.Edge, Register: likes.Register{Clock: store.Gone}})
			erased.add(likes.Edge{Counter: w.Edge.Counter, User: w.Edge.User})
		case current[i].Clock != 0:
			rows = append(rows, store.SlotEdge{Edge: w.Edge, Register: current[i]})
			replays = append(replays, replayOf(w.Edge, current[i]))
		}
	}
	// A Bloom filter that was built from the table by user lacks these edges, and learns of edges only from the log.
	if err := s.applyThroughLog(ctx, replays); err != nil {
		return err
	}
	if err := l.put(ctx, rows); err != nil {
		return err
	}
	if err := s.dropErased(ctx, erased.list); err != nil || len(rows) == 0 {
		return err
	}
	return l.outdateEdges(ctx)
}

// dropErased deletes users' rows from the table by user. It skips an unfinished erasure, which needs them to find the others.
func (s *Store) dropErased(ctx context.Context, lists []likes.Edge) error {
	for _, of := range lists {
		at, _, err := s.Erasure(ctx, of.User)
		if err == nil && !at.Finished.IsZero() {
			err = s.dropAll(ctx, of.Counter, of.User)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// BeginErase implements [store.Users]. If a user's erasure has finished before, it deletes the rows that have come back since.
func (s *Store) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	if err := s.DB.BeginErase(ctx, users, into); err != nil {
		return err
	}
	for _, user := range users {
		at, _, err := s.Erasure(ctx, user)
		if err == nil && !at.Finished.IsZero() {
			err = s.eraseAgain(ctx, user)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// eraseAgain deletes an erased user's rows. It bypasses the log, through which they would be added to the totals on the receipt.
func (s *Store) eraseAgain(ctx context.Context, user likes.UserID) error {
	counters, err := s.edgeCounters(ctx)
	if err != nil {
		return err
	}
	for _, c := range counters {
		var newest likes.Clock
		for after, more := (likes.Item{}), true; more; {
			rows, err := s.ledgers[0].byUser(ctx, c, user, after, likes.MaxRead)
			if err != nil {
				return err
			}
			if len(rows) == 0 {
				break
			}
			if err := s.deleteAndRecount(ctx, rows); err != nil {
				return err
			}
			after = rows[len(rows)-1].Item
			more = len(rows) == likes.MaxRead
			newest = max(newest, newestClock(rows))
			if err := s.drop(ctx, c, user, after, newest); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Store) deleteAndRecount(ctx context.Context, rows []store.SlotEdge) error {
	gone := make([]store.SlotEdge, len(rows))
	for i, r := range rows {
		gone[i] = store.SlotEdge{Edge: r.Edge, Register: likes.Register{Clock: store.Gone}}
	}
	if err := s.ledgers[0].put(ctx, gone); err != nil {
		return err
	}
	var keys []store.Key
	for _, r := range rows {
		if r.Liked { // a recount may have included the row
			keys = append(keys, store.KeyOf(r.Edge))
		}
	}
	return s.recountAll(ctx, keys)
}

func (s *Store) recountAll(ctx context.Context, keys []store.Key) error {
	if len(keys) == 0 {
		return nil
	}
	err := s.RepairAll(ctx, keys)
	return errors.Join(err, s.FinishRepairs(ctx))
}
