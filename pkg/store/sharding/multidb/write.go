package multidb

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// Commit implements [store.Edges] with one concurrent transaction per affected database. Partial success is
// ErrUncertain. It returns the id of only one dirty row; the periodic scan of dirty rows finds the others.
func (s *Store) Commit(ctx context.Context, c store.Commit, out []store.Written) error {
	s = s.pinned()
	parts := s.divide(len(c.Writes), func(i int) likes.Item { return c.Writes[i].Edge.Item })
	if err := s.checkNotMoving(parts, len(c.Writes), func(i int) likes.Item { return c.Writes[i].Edge.Item }); err != nil {
		return err
	}
	ids := make([]int64, len(parts))
	errs := runConcurrently(len(parts), func(i int) error {
		p := parts[i]
		mine := store.Commit{Replay: c.Replay, Writes: pick(p, c.Writes), Now: c.Now}
		if c.Dirty != nil {
			mine.Dirty = &ids[i]
		}
		written := make([]store.Written, len(p.at))
		if err := s.dbs[p.database].Commit(ctx, mine, written); err != nil {
			return err
		}
		put(p, written, out)
		return nil
	})
	setDirtyID(c.Dirty, parts, ids)
	return s.writeError(fmt.Sprintf("commit %d edges", len(c.Writes)), parts, errs)
}

// Add implements [store.Tallies] with one transaction per affected database, like [Store.Commit].
func (s *Store) Add(ctx context.Context, adds []store.Add, dirty *int64, out []store.Added) error {
	s = s.pinned()
	parts := s.divide(len(adds), func(i int) likes.Item { return adds[i].Item })
	if err := s.checkNotMoving(parts, len(adds), func(i int) likes.Item { return adds[i].Item }); err != nil {
		return err
	}
	ids := make([]int64, len(parts))
	errs := runConcurrently(len(parts), func(i int) error {
		p := parts[i]
		var mine *int64
		if dirty != nil {
			mine = &ids[i]
		}
		added := make([]store.Added, len(p.at))
		if err := s.dbs[p.database].Add(ctx, pick(p, adds), mine, added); err != nil {
			return err
		}
		put(p, added, out)
		return nil
	})
	setDirtyID(dirty, parts, ids)
	return s.writeError(fmt.Sprintf("add %d events", len(adds)), parts, errs)
}

// checkNotMoving returns ErrUnavailable if an item's slot is being moved. This store writes directly to the databases and not
// through the log, so a write during a move might not reach the slot's new database.
func (s *Store) checkNotMoving(parts []part, n int, item func(i int) likes.Item) error {
	for _, p := range parts {
		if err := s.follow.Sure(p.database); err != nil {
			return err
		}
	}
	m := s.follow.Map()
	for i := range n {
		if slot := shard.Slot(item(i)); m.States[slot] != store.SlotSettled || m.Home[slot] != s.slots[slot] {
			return likes.Errorf(likes.ErrUnavailable, "slot %d is being moved to another database, and accepts writes only through the log meanwhile; nothing was applied, repeat "+
				"it when `likectl slots list` shows no move", slot)
		}
	}
	return nil
}

// setDirtyID sets *dirty to the id of one of the dirty rows that the databases inserted.
func setDirtyID(dirty *int64, parts []part, ids []int64) {
	if dirty == nil {
		return
	}
	*dirty = 0
	for i, id := range ids {
		if id != 0 {
			*dirty = tagged(parts[i].database, id)
			return
		}
	}
}

// Forget implements [store.Tallies]. It divides the limit evenly, and deletes each database's oldest events.
func (s *Store) Forget(ctx context.Context, before time.Time, limit int) (forgotten int, err error) {
	n := len(s.dbs)
	asked, got := make([]int, n), make([]int, n)
	err = s.forEachDB(func(c int, db Member) (err error) {
		asked[c] = limit / n
		if c < limit%n {
			asked[c]++
		}
		if asked[c] > 0 {
			got[c], err = db.Forget(ctx, before, asked[c])
		}
		return err
	})
	for _, k := range got {
		forgotten += k
	}
	for c, db := range s.dbs { // give the unused part of the limit to the other databases
		if err != nil || forgotten >= limit {
			break
		}
		if got[c] == asked[c] {
			var more int
			more, err = db.Forget(ctx, before, limit-forgotten)
			forgotten, err = forgotten+more, s.wrapDBError(c, err)
		}
	}
	return forgotten, err
}

// ProbeWrite implements [store.WriteProber]. Every database must accept writes.
func (s *Store) ProbeWrite(ctx context.Context) error {
	return s.forEachDB(func(_ int, db Member) error { return db.ProbeWrite(ctx) })
}
