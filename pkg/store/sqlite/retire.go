package sqlite

import (
	"context"
	"database/sql/driver"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const scanEdges statement = `SELECT counter, item_type, item_id, user_id, liked, clock, liked_at FROM edges
	WHERE (counter, item_type, item_id, user_id) > (?, ?, ?, ?) ORDER BY counter, item_type, item_id, user_id LIMIT ?`

// ScanEdges returns up to limit edges that follow the given edge in key order, including unlikes. It also
// returns the position at which to continue, or the zero Edge at the end.
func (s *Store) ScanEdges(ctx context.Context, after likes.Edge, limit int) (rs []store.SlotEdge, next likes.Edge, err error) {
	err = s.read(ctx, "scan the edges", func(r *conn) error {
		r.bind(edgeArgs(after, int64(limit))...)
		return r.query(ctx, scanEdges, 1, func(v []driver.Value) { rs = append(rs, slotEdgeOf(v)) })
	})
	if len(rs) == limit {
		next = rs[limit-1].Edge
	}
	return rs, next, err
}

// DropEdges deletes the edges of tiers 1 to 3 and their counts. Tallies stay.
func (s *Store) DropEdges(ctx context.Context) error {
	for _, c := range likes.PossibleSetCounters() {
		for _, st := range []statement{dropSomeEdges, dropSomeCounters} {
			if err := s.drain(ctx, st, int64(c)); err != nil {
				return err
			}
		}
	}
	return nil
}

// DropEdgeCounts deletes the data of tier 4: everything stored through [store.CountLedger] and [Store.EdgeRegisters].
func (s *Store) DropEdgeCounts(ctx context.Context) error {
	for _, c := range likes.PossibleSetCounters() {
		if err := s.drain(ctx, dropSomeRegisters, int64(c)); err != nil {
			return err
		}
	}
	return s.write(ctx, "delete the counts of the old tier", func(ctx context.Context, c *conn) error {
		for _, table := range []statement{"edge_counts", "likectl_redo", "likectl_placements"} {
			if err := c.exec(ctx, "DELETE FROM "+table, 1); err != nil {
				return err
			}
		}
		return nil
	})
}

// Each statement deletes at most 1,000 rows, because all other writes wait while it runs.
const (
	dropSomeEdges statement = `DELETE FROM edges WHERE (counter, item_type, item_id, user_id) IN
		(SELECT counter, item_type, item_id, user_id FROM edges WHERE counter = ? LIMIT 1000) RETURNING 1`
	dropSomeRegisters statement = `DELETE FROM registers WHERE (counter, item_type, item_id, user_id) IN
		(SELECT counter, item_type, item_id, user_id FROM registers WHERE counter = ? LIMIT 1000) RETURNING 1`
	dropSomeCounters statement = `DELETE FROM counters WHERE (counter, item_type, item_id) IN
		(SELECT counter, item_type, item_id FROM counters WHERE counter = ? LIMIT 1000) RETURNING 1`
)

// drain repeats a statement until it returns no row.
func (s *Store) drain(ctx context.Context, st statement, arg int64) (err error) {
	for more := true; more && err == nil; {
		more = false
		err = s.write(ctx, "delete the rows of the old tier", func(ctx context.Context, c *conn) error {
			c.written.all = true
			c.bind(arg)
			return c.query(ctx, st, 1, func([]driver.Value) { more = true })
		})
	}
	return err
}
