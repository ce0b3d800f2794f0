package sqlite

import (
	"context"
	"database/sql/driver"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Tables returns a view of the store that reads and writes raw table rows.
func (s *Store) Tables() tables.Store { return tableStore{tableReader{s.read}, s} }

type tableStore struct {
	tableReader
	s *Store
}

// tableReader implements [tables.Reader]. Its read function supplies the connection.
type tableReader struct {
	read func(ctx context.Context, op string, fn func(*conn) error) error
}

func statementf(format string, args ...any) statement { return statement(fmt.Sprintf(format, args...)) }

func placeholders(columns []tables.Column) string {
	return tables.Join(columns, ",", func(_ int, c tables.Column) string {
		if c.Kind == tables.OptionalInt || c.Kind == tables.OptionalTime {
			return "nullif(?,0)"
		}
		return "?"
	})
}

func (c *conn) bindRow(columns []tables.Column, r *tables.Row) {
	for i, column := range columns {
		switch column.Kind {
		case tables.UUID, tables.Blob:
			c.bindBytes([]byte(r.Bytes))
		case tables.Text:
			c.bindText(r.Bytes)
		default:
			c.bind(r.N[i])
		}
	}
}

func rowOf(values []driver.Value) (r tables.Row) {
	for i, value := range values {
		switch v := value.(type) {
		case int64:
			r.N[i] = v
		case string:
			r.Bytes = v
		case []byte:
			r.Bytes = string(v)
		}
	}
	return r
}

func (r tableReader) Scan(ctx context.Context, t *tables.Table, after *tables.Row, limit int) (rows []tables.Row, err error) {
	key := tables.Names("", t.KeyColumns())
	err = r.read(ctx, "scan "+t.Name, func(c *conn) error {
		where := ""
		if after != nil {
			where = fmt.Sprintf("WHERE (%s) > (%s)", key, placeholders(t.KeyColumns()))
			c.bindRow(t.KeyColumns(), after)
		}
		c.bind(int64(limit))
		scan := statementf("SELECT %s FROM %s %s ORDER BY %s LIMIT ?", tables.Names("", t.Columns), t.Name, where, key)
		return c.query(ctx, scan, 1, func(v []driver.Value) { rows = append(rows, rowOf(v)) })
	})
	return rows, err
}

func (r tableReader) Get(ctx context.Context, t *tables.Table, keys []tables.Row) (rows []tables.Row, err error) {
	get := statementf("SELECT %s FROM (VALUES {(%s)}) AS k CROSS JOIN %s AS t ON %s", tables.Names("t.", t.Columns), placeholders(t.KeyColumns()), t.Name,
		tables.Join(t.KeyColumns(), " AND ", func(i int, c tables.Column) string { return fmt.Sprintf("t.%s = k.column%d", c.Name, i+1) }))
	err = r.read(ctx, "read "+t.Name, func(c *conn) error {
		return c.inChunks(t.KeyColumns(), keys, func(n int) error {
			return c.query(ctx, get, n, func(v []driver.Value) { rows = append(rows, rowOf(v)) })
		})
	})
	return rows, err
}

// inChunks splits the rows into chunks. For each chunk, it binds the rows as arguments and calls run with the chunk's size.
func (c *conn) inChunks(columns []tables.Column, rows []tables.Row, run func(n int) error) error {
	for len(rows) > 0 {
		n := chunk(len(rows))
		for i := range n {
			c.bindRow(columns, &rows[i])
		}
		if err := run(n); err != nil {
			return err
		}
		rows = rows[n:]
	}
	return nil
}

// Snapshot opens its own connection, so that it does not occupy one of the service's read connections.
func (ts tableStore) Snapshot(ctx context.Context, f func(tables.Reader) error) error {
	if ts.s.file.lost() || ts.s.wal.deleted() { // only the open connections can still read it
		return ts.s.snapshot(ctx, "read a snapshot", func(c *conn) error { return ts.readOn(c, f) })
	}
	c, err := dial(ctx, ts.s.path, readerPragmas)
	if err != nil {
		return ts.s.refused("open a snapshot", err)
	}
	defer func() { _ = c.close() }() // read-only, so a close error loses nothing
	// SQLite takes the snapshot at the first read, so read something now.
	if err := c.exec(ctx, beginRead+"; SELECT 1 FROM likectl_meta", 1); err != nil {
		return ts.s.refused("open a snapshot", err)
	}
	return ts.readOn(c, f)
}

func (ts tableStore) readOn(c *conn, f func(tables.Reader) error) error {
	read := func(_ context.Context, op string, fn func(*conn) error) error {
		if err := fn(c); err != nil {
			return likes.Errorf(likes.ErrUnavailable, "%s: %w", op, explain(ts.s.path, err))
		}
		return nil
	}
	return f(tableReader{read})
}

func (ts tableStore) Estimate(ctx context.Context, t *tables.Table) (n int64, err error) {
	err = ts.read(ctx, "count "+t.Name, func(c *conn) error {
		return c.query(ctx, statementf("SELECT count(*) FROM %s", t.Name), 1, func(v []driver.Value) { n = number(v[0]) })
	})
	return n, err
}

func (ts tableStore) Write(ctx context.Context, batches ...tables.Batch) error {
	_, err := ts.WriteIf(ctx, "", "", batches...)
	return err
}

// WriteIf is like Write, but writes only if the named row in likectl_notes has the given text. An empty text skips the check.
func (ts tableStore) WriteIf(ctx context.Context, note, text string, batches ...tables.Batch) (written bool, err error) {
	err = ts.s.write(ctx, "write copied rows", func(ctx context.Context, w *conn) error {
		if written = text == ""; !written {
			w.bindText(note, text)
			if err := w.query(ctx, "SELECT 1 FROM likectl_notes WHERE name = ? AND text = ?", 1, func([]driver.Value) { written = true }); err != nil || !written {
				return err
			}
		}
		if err := w.setNote(ctx, copierNote, "on"); err != nil {
			return err
		}
		for _, b := range batches {
			if err := ts.write(ctx, w, b); err != nil {
				return err
			}
		}
		return w.setNote(ctx, copierNote, "")
	})
	return written, err
}

func (ts tableStore) write(ctx context.Context, w *conn, b tables.Batch) error {
	t := b.Table
	if t.Name == tables.Edges.Name || t.Name == tables.Counters.Name {
		w.written.all = true
	}
	remove := statementf("DELETE FROM %s WHERE (%s) = (%s)", t.Name, tables.Names("", t.KeyColumns()), placeholders(t.KeyColumns()))
	for i := range b.Delete {
		w.bindRow(t.KeyColumns(), &b.Delete[i])
		if err := w.exec(ctx, remove, 1); err != nil {
			return err
		}
	}
	if t == tables.Erasures {
		for _, r := range b.Put {
			ts.s.erasedFilter.add(store.UserHash([]byte(r.Bytes)))
		}
	}
	if b.SkipErased {
		inTx := tableReader{func(_ context.Context, _ string, read func(*conn) error) error { return read(w) }}
		var err error
		if b.Put, err = tables.WithoutErased(ctx, inTx, ts.s.HashUser, t, b.Put); err != nil {
			return err
		}
	}
	return w.insertRows(ctx, t, b.Put, "REPLACE")
}

func (c *conn) insertRows(ctx context.Context, t *tables.Table, rows []tables.Row, onConflict string) error {
	put := statementf("INSERT OR %s INTO %s (%s) VALUES {(%s)}", onConflict, t.Name, tables.Names("", t.Columns), placeholders(t.Columns))
	return c.inChunks(t.Columns, rows, func(n int) error { return c.exec(ctx, put, n) })
}

func (ts tableStore) HashKey(context.Context) (store.UserHashKey, error) { return ts.s.hashKey, nil }

func (ts tableStore) Adopt(ctx context.Context, key store.UserHashKey) error {
	err := ts.s.write(ctx, "set the user hash key", func(ctx context.Context, w *conn) error {
		w.bindBytes(slices.Clone(key[:]))
		if err := w.exec(ctx, "UPDATE user_hash_key SET key = ?", 1); err != nil {
			return err
		}
		w.written.all = true
		w.bind(int64(time.Since(likes.ClockEpoch()).Seconds()))
		return w.exec(ctx, "UPDATE likectl_meta SET epoch = max(epoch + 1, ?)", 1)
	})
	if err == nil && ts.s.hashKey != key {
		ts.s.hashKey = key
	}
	return err
}
