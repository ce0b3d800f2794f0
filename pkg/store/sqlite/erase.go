package sqlite

import (
	"context"
	"database/sql/driver"
	"math"
	"slices"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	selectEdgesOf statement = `SELECT counter, item_type, item_id, liked, clock, liked_at FROM edges INDEXED BY edges_by_user
		WHERE user_id = ? LIMIT ?`
	deleteEdges statement = `DELETE FROM edges WHERE (counter, item_type, item_id, user_id) IN (VALUES {(?,?,?,?)})`

	addToErasure statement = `UPDATE erasures SET edges = edges + ?, tombstones = tombstones + ?, relations = relations + ?
		WHERE user_hash = ?`
	finishErasure statement = `UPDATE erasures SET finished_at = ?, user_id = NULL, into_id = NULL WHERE user_hash = ?`
)

// takeRelation returns a statement that removes a user from a limited number of rows. The statement returns the
// affected rows.
func takeRelation(r tables.Relation) statement {
	t, change := r.Table, "DELETE FROM "+r.Table.Name
	if r.Index >= t.Keys {
		change = "UPDATE " + t.Name + " SET " + r.Name + " = ?"
	}
	return statementf("%s WHERE (%s) IN (SELECT %[2]s FROM %s WHERE %s LIMIT ?) RETURNING %s",
		change, tables.Names("", t.KeyColumns()), t.Name, r.Match("?"), tables.Names("", t.Columns))
}

// StepErase implements [store.Users] in one transaction.
func (s *Store) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	if err := store.CheckStep(limit); err != nil {
		return store.Erasure{}, err
	}

	hash := s.HashUser(user)
	var e store.Erasure
	begun := true
	err := s.writeWithDirtyRow(ctx, "erase a user's likes", nil, func(ctx context.Context, w *conn) (err error) {
		e, begun, err = w.erasure(ctx, hash)
		if err != nil || !begun || !e.Finished.IsZero() {
			return err
		}
		begun = !e.Begun.IsZero()
		if !begun {
			return nil
		}

		s.wal.erased = true
		w.written.users = append(w.written.users, user) // even an entry without edges names the user
		done, err := s.batch.erase(ctx, w, &s.dirty, user, e.Into, limit)
		if err != nil {
			return err
		}
		e.Edges += done.Edges
		e.Tombstones += done.Tombstones
		e.Relations += done.Relations
		w.bind(done.Edges, done.Tombstones, done.Relations)
		w.bindBytes(hash[:])
		limitReached := done.Edges+done.Tombstones+done.Relations >= int64(limit)
		if err := w.exec(ctx, addToErasure, 1); err != nil || limitReached {
			return err
		}

		// No rows are left, so finish the erasure.
		w.bind(int64(user), ids.FirstItem)
		if err := w.exec(ctx, eraseName, 1); err != nil {
			return err
		}
		if e.Into != 0 {
			merge := tables.Row{Bytes: string(hash[:]), N: [9]int64{0, int64(e.Into)}}
			if err := w.insertRows(ctx, tables.UserMerges, []tables.Row{merge}, "IGNORE"); err != nil {
				return err
			}
		}
		e.Finished = time.UnixMicro(time.Now().UnixMicro()).UTC()
		e.Into = 0
		w.bind(e.Finished.UnixMicro())
		w.bindBytes(hash[:])
		return w.exec(ctx, finishErasure, 1)
	})
	if err != nil {
		return store.Erasure{}, err
	}

	if !begun {
		return store.Erasure{}, store.ErrNotBegun(user)
	}
	if !e.Finished.IsZero() {
		s.tidyWAL(ctx)
	}
	return e, nil
}

// erase deletes up to limit of the user's rows, starting with the edges. In a merge (into != 0), it moves the
// rows to the target user instead.
func (b *batch) erase(ctx context.Context, w *conn, d *dirtyLog, user, into likes.UserID, limit int) (done store.Remains, err error) {
	b.edges, b.rows = b.edges[:0], b.rows[:0]
	w.bind(int64(user), int64(limit))
	err = w.query(ctx, selectEdgesOf, 1, func(v []driver.Value) {
		k := keyOf(v)
		r := edgeRow{edge: likes.Edge{Counter: k.Counter, Item: k.Item, User: user}, Register: register(v[3], v[4], v[5])}
		b.rows = append(b.rows, r)
		done.Edges += number01(r.Liked)
		done.Tombstones += number01(!r.Liked)
	})
	if err != nil {
		return done, err
	}
	if err := w.deleteEdges(ctx, b.rows); err != nil {
		return done, err
	}
	d.addEdges(b.rows)
	if err := b.releaseEdges(ctx, w, into); err != nil {
		return done, err
	}
	if into != 0 {
		d.addEdges(b.rows)
	}
	if err := b.updateCounters(ctx, w, true, nil); err != nil {
		return done, err
	}
	done.Relations, err = w.takeRelations(ctx, user, into, int64(limit)-done.Edges-done.Tombstones)
	return done, err
}

// releaseEdges computes the counter changes for the deleted edges in b.rows. In a merge (into != 0), it also stores
// these edges for the target user.
func (b *batch) releaseEdges(ctx context.Context, w *conn, into likes.UserID) error {
	cause := likes.ByErasure
	if into != 0 {
		cause = likes.ByMerge
	}
	b.items = b.items[:0]
	for _, r := range b.rows {
		w.recorder.add(outbox.Written(r.edge, r.Register, likes.Register{Clock: store.Gone}, cause))
		key := store.KeyOf(r.edge)
		b.items = append(b.items, itemRow{Key: key, delta: -number01(r.Liked)})
	}
	if into == 0 || len(b.rows) == 0 {
		return nil
	}
	b.old = slices.Grow(b.old[:0], len(b.rows))[:len(b.rows)]
	for i := range b.rows {
		b.rows[i].edge.User = into
		b.edges = append(b.edges, b.rows[i].edge)
	}
	if err := w.registers(ctx, b.edges, b.old); err != nil {
		return err
	}
	for i, had := range b.old {
		b.rows[i].Register = store.Union(ctx, b.edges[i].Counter, had, b.rows[i].Register)
		w.recorder.add(outbox.Written(b.edges[i], had, b.rows[i].Register, cause))
		b.items[i].delta += number01(b.rows[i].Liked) - number01(had.Liked)
	}
	return w.storeEdges(ctx, b.rows)
}

func (c *conn) deleteEdges(ctx context.Context, rows []edgeRow) error {
	for len(rows) > 0 {
		n := chunk(len(rows))
		for _, r := range rows[:n] {
			c.bindKey(store.KeyOf(r.edge))
			c.bind(int64(r.edge.User))
		}
		if err := c.exec(ctx, deleteEdges, n); err != nil {
			return err
		}
		rows = rows[n:]
	}
	return nil
}

// takeRelations removes a user from up to limit blocks, follows and owned items, and returns the number of rows
// affected. In a merge (into != 0), it gives the rows to the target user.
func (c *conn) takeRelations(ctx context.Context, user, into likes.UserID, limit int64) (n int64, err error) {
	for _, r := range tables.Relations() {
		var rows []tables.Row
		inKey := r.Index < r.Table.Keys
		if !inKey {
			c.bind(int64(into))
		}
		if !r.Reported() {
			c.bind(int64(user), math.MaxInt64)
			if err := c.query(ctx, takeRelation(r), 1, func([]driver.Value) {}); err != nil {
				return n, err
			}
			continue
		}
		c.bind(int64(user), limit-n)
		err = c.query(ctx, takeRelation(r), 1, func(v []driver.Value) { rows = append(rows, rowOf(v)) })
		n += int64(len(rows))
		if err == nil && inKey {
			err = c.insertRows(ctx, r.Table, r.Give(rows, int64(into)), "IGNORE")
		}
		if err != nil || n == limit {
			break
		}
	}
	return n, err
}
