package sqlite

import (
	"context"
	"database/sql/driver"
	"encoding/binary"
	"math"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// WalkUser visits all edges of a user, unliked ones included.
func (s *Store) WalkUser(ctx context.Context, user likes.UserID, visit func([]likes.Edge) error) error {
	all, err := s.UserEdges(ctx, user, math.MaxInt32)
	for page := range slices.Chunk(all, tables.Page) {
		if err == nil {
			err = visit(tables.Map(page, func(e store.SlotEdge) likes.Edge { return e.Edge }))
		}
	}
	return err
}

// MarkDirty inserts a dirty row.
func (s *Store) MarkDirty(ctx context.Context, keys []store.CacheKey) error {
	return s.writeWithDirtyRow(ctx, "insert a dirty row", nil, func(context.Context, *conn) error {
		for _, k := range keys {
			s.dirty.addKey(k)
		}
		return nil
	})
}

// EraseDirty passes the user's edges in the dirty rows to evict, and then replaces them by their counts.
func (s *Store) EraseDirty(ctx context.Context, user likes.UserID, evict func([]likes.Edge) error) error {
	var rows []store.Dirty
	find := func(ctx context.Context, c *conn) error {
		rows = nil
		c.bindBytes(binary.BigEndian.AppendUint64(nil, uint64(user)))
		return c.query(ctx, "SELECT id, cells FROM cache_dirty WHERE instr(cells, ?)", 1, func(v []driver.Value) { rows = append(rows, dirtyOf(v)) })
	}
	if err := s.read(ctx, "read a user's dirty rows", func(r *conn) error { return find(ctx, r) }); err != nil || len(rows) == 0 {
		return err
	}

	evicted := map[int64]bool{}
	for _, row := range rows {
		if err := evict(slices.DeleteFunc(row.Keys, func(k store.CacheKey) bool { return k.User != user })); err != nil {
			return err
		}
		evicted[row.ID] = true
	}

	defer s.tidyWAL(ctx)
	return s.write(ctx, "erase a user in the dirty rows", func(ctx context.Context, w *conn) error {
		s.wal.erased = true
		err := find(ctx, w) // another erasure may have changed the rows
		for _, row := range rows {
			rest := dirtyLog{cached: true}
			for _, k := range row.Keys {
				if k.User == user && evicted[row.ID] {
					k.User = 0
				}
				rest.addKey(k)
			}
			if err == nil {
				w.bindBytes(rest.cells)
				w.bind(row.ID)
				err = w.exec(ctx, "UPDATE cache_dirty SET cells = ? WHERE id = ?", 1)
			}
		}
		return err
	})
}
