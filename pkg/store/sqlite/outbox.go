package sqlite

import (
	"bytes"
	"context"
	"database/sql/driver"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

var _ outbox.Store = (*Store)(nil)

const (
	recordingNote = "recording"

	// The first parameter is a lower bound for the new id. It keeps ids increasing even after the table has been
	// emptied. AUTOINCREMENT would do the same, but would write an extra page.
	insertOutbox statement = "INSERT INTO change_outbox VALUES (max(?, (SELECT coalesce(max(id), 0) + 1 FROM change_outbox)), ?)"

	selectDeleted statement = "SELECT counter, item_type, item_id, user_id, liked, clock, liked_at FROM deleted_edges"
	// Without a condition, SQLite would write a page even if the table is empty.
	clearDeleted statement = "DELETE FROM deleted_edges WHERE rowid > 0"
)

// recorder collects the entries for the outbox row of the current write transaction.
type recorder struct {
	on      bool
	entries []byte
	lastID  int64
}

func (r *recorder) add(e outbox.Entry) {
	if r.on {
		r.entries = e.Append(r.entries)
	}
}

// recordWith runs fn, and records its writes after the edges that other programs have deleted since the last write.
func (c *conn) recordWith(ctx context.Context, fn func(context.Context, *conn) error) error {
	if c.recorder.entries = c.recorder.entries[:0]; !c.recorder.on {
		return fn(ctx, c)
	}
	err := c.query(ctx, selectDeleted, 1, func(v []driver.Value) {
		e := slotEdgeOf(v)
		c.recorder.add(outbox.Written(e.Edge, e.Register, likes.Register{Clock: store.Gone}, likes.ByErasure)) // the feed corrects the cause
	})
	if err == nil {
		err = fn(ctx, c)
	}
	if err == nil { // this also drops the deletions of fn, which records its own
		err = c.exec(ctx, clearDeleted, 1)
	}
	return err
}

// record adds a row to the outbox, unless recording is off or there are no entries.
func (c *conn) record(ctx context.Context, k outbox.Kind, entries []byte) error {
	if !c.recorder.on || len(entries) == 0 {
		return nil
	}
	return c.insertOutbox(ctx, k.Row(entries))
}

func (c *conn) insertOutbox(ctx context.Context, data []byte) error {
	c.recorder.lastID++
	c.bind(c.recorder.lastID)
	c.bindBytes(data)
	return c.exec(ctx, insertOutbox, 1)
}

// Recording implements [outbox.Store].
func (s *Store) Recording(ctx context.Context) (bool, error) {
	note, err := s.Tables().Note(ctx, recordingNote)
	return note != "", err
}

// Record implements [outbox.Store].
func (s *Store) Record(ctx context.Context, on, keep bool) error {
	if was, err := s.Recording(ctx); err != nil || was == on {
		return err
	}
	return s.write(ctx, "start or stop the change feed", func(ctx context.Context, w *conn) error {
		err := w.setNote(ctx, recordingNote, map[bool]string{true: "on"}[on])
		for _, t := range tables.Derived() {
			if err == nil && !keep {
				err = w.exec(ctx, statementf("DELETE FROM %s", t.Name), 1)
			}
		}
		if err == nil {
			w.recorder.on = on
		}
		return err
	})
}

// Mark implements [outbox.Store].
func (s *Store) Mark(ctx context.Context, k outbox.Kind) (id int64, err error) {
	err = s.write(ctx, "mark the outbox", func(ctx context.Context, w *conn) error {
		if !w.recorder.on {
			return nil
		}
		if err = w.insertOutbox(ctx, k.Row(nil)); err == nil {
			id, err = w.int(ctx, "SELECT max(id) FROM change_outbox")
		}
		return err
	})
	return id, err
}

// ReadRows implements [outbox.Store].
func (s *Store) ReadRows(ctx context.Context, r outbox.Range, limit int) ([]outbox.Row, error) {
	return list(ctx, s, "read "+r.Table.Name, statementf("SELECT id, data FROM %s WHERE id BETWEEN ? AND ? ORDER BY id LIMIT ?", r.Table.Name),
		func(v []driver.Value) outbox.Row {
			data, _ := v[1].([]byte)
			return outbox.Row{Table: r.Table, ID: number(v[0]), Data: bytes.Clone(data)}
		}, r.From, r.To, int64(limit))
}

// EditRows implements [outbox.Store].
func (s *Store) EditRows(ctx context.Context, e outbox.Edit) (ok bool, err error) {
	err = s.write(ctx, "write the change feed", func(ctx context.Context, w *conn) (err error) {
		if ok = true; e.If != nil {
			ok = e.If.Data == nil
			w.bind(e.If.ID)
			err = w.query(ctx, statementf("SELECT data FROM %s WHERE id = ?", e.If.Table.Name), 1, func(v []driver.Value) {
				ok = rowOf(v).Bytes == string(e.If.Data)
			})
		}
		if err != nil || !ok {
			return err
		}
		s.wal.erased = s.wal.erased || e.Wipe
		for _, r := range e.Delete {
			w.bind(r.From, r.To)
			if err := w.exec(ctx, statementf("DELETE FROM %s WHERE id BETWEEN ? AND ?", r.Table.Name), 1); err != nil {
				return err
			}
		}
		for _, b := range e.Batches {
			if err := (tableStore{s: s}).write(ctx, w, b); err != nil {
				return err
			}
		}
		for _, r := range e.Put {
			w.bind(r.ID)
			w.bindBytes(r.Data)
			if err := w.exec(ctx, statementf("INSERT OR REPLACE INTO %s VALUES (?,?)", r.Table.Name), 1); err != nil {
				return err
			}
		}
		return nil
	})
	if e.Wipe {
		s.tidyWAL(ctx)
	}
	return ok && err == nil, err
}
