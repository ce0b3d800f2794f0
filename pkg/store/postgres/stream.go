package postgres

import (
	"context"
	"fmt"
	"math"
	"strings"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/store/sqlstore/tables"
)

// This file reads a table once, in its physical order, through a cursor. Reading it by key would cost a page for each row.

// scanLimits holds sizes of tables, in bytes. A sort needs about as much temporary space as its rows have in the table.
type scanLimits struct {
	// small is the size below which a table is read by key.
	small int64
	// announced is the size from which a sort is logged.
	announced int64
	// sorted limits one sort, because a full disk can stop Postgres, and ordinary roles cannot set temp_file_limit.
	sorted int64
}

var defaultScanLimits = scanLimits{small: 4 << 20, announced: 100 << 20, sorted: 2 << 30}

const (
	tableSizeSQL = `select coalesce(sum(pg_relation_size(oid)), 0)::bigint from pg_class
		where oid = any(to_regclass($1::text)::oid || array(select inhrelid from pg_inherits where inhparent = to_regclass($1::text)))`

	// declareSQL opens a cursor that reads in sequence. It restores the planner's settings at once, because lookups run in
	// the same transaction.
	declareSQL = `savepoint likectl_scan; set local work_mem = '32MB'; set local cursor_tuple_fraction = 1;
set local enable_seqscan = on; set local enable_indexscan = off; set local enable_bitmapscan = off;
declare likectl_scan no scroll cursor for %s;
set local enable_seqscan = off; set local enable_indexscan = default; set local enable_bitmapscan = default`

	// closeCursorSQL closes the cursor and frees its temporary files. After a failed sort, it makes the transaction usable again.
	closeCursorSQL = "rollback to likectl_scan; release likectl_scan"
)

func (r tableReader) size(ctx context.Context, t *tables.Table) (bytes int64, err error) {
	err = r.read(ctx, "read the size of "+t.Name, func(tx pgx.Tx) error { return tx.QueryRow(ctx, tableSizeSQL, t.Name).Scan(&bytes) })
	return bytes, err
}

// Stream implements [tables.Streamer] in a snapshot of its own.
func (ts tableStore) Stream(ctx context.Context, t *tables.Table, f func([]tables.Row) error) error {
	size, err := ts.size(ctx, t)
	if err != nil {
		return err
	}
	if size < ts.s.scanLimits.small || !ts.s.reserveCursor() {
		return tables.Walk(ctx, ts, t, f)
	}
	defer ts.s.releaseCursor()
	return ts.snapshot(ctx, ts.s.withServer, func(r snapshotReader) error { return r.Stream(ctx, t, f) })
}

// reserveCursor reserves a read slot for a cursor, and reports whether one was free. It leaves half of the slots to requests,
// and to the statements that a cursor's own caller makes.
func (s *Store) reserveCursor() bool {
	if int(s.cursors.Add(1)) > cap(s.reading)/2 {
		s.releaseCursor()
		return false
	}
	return true
}

func (s *Store) releaseCursor() { s.cursors.Add(-1) }

// snapshotReader runs all its queries in one transaction.
type snapshotReader struct {
	tableReader
	s *Store
}

// Stream implements [tables.Streamer]. It sorts if it can, because sorted rows are much faster to store again.
func (r snapshotReader) Stream(ctx context.Context, t *tables.Table, f func([]tables.Row) error) error {
	size, err := r.size(ctx, t)
	if err != nil {
		return err
	}
	if size < r.s.scanLimits.small {
		return tables.Walk(ctx, r, t, f)
	}
	unsorted := fmt.Sprintf("select %s from %s", tables.Names("", t.Columns), t.Name)
	if size > r.s.scanLimits.sorted {
		return r.fetchAll(ctx, t, unsorted, f)
	}
	r.s.announceSort(ctx, t, size)
	delivered := false
	err = r.fetchAll(ctx, t, unsorted+" order by "+tables.Names("", t.KeyColumns()), func(rows []tables.Row) error {
		delivered = true
		return f(rows)
	})
	if delivered || !outOfResources(err) {
		return err
	}
	r.s.log.WarnContext(ctx, "Postgres has no room to sort a table, so it is read unsorted", "table", t.Name, "error", err)
	if err := r.exec(ctx, t, closeCursorSQL); err != nil {
		return err
	}
	return r.fetchAll(ctx, t, unsorted, f)
}

// outOfResources reports a full disk, a lack of memory or an exceeded temp_file_limit.
func outOfResources(err error) bool {
	pgErr, ok := rolledBack(err)
	return ok && strings.HasPrefix(pgErr.Code, "53")
}

func (s *Store) announceSort(ctx context.Context, t *tables.Table, bytes int64) {
	if bytes >= s.scanLimits.announced {
		s.log.WarnContext(ctx, "Postgres first reads and sorts a table, which needs temporary space on its disk",
			"database", s.place, "table", t.Name, "up_to_mb", bytes>>20)
	}
}

func (r snapshotReader) exec(ctx context.Context, t *tables.Table, sql string) error {
	return r.read(ctx, "scan "+t.Name, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, sql)
		return err
	})
}

// fetchAll calls f with every page of a query that has the columns of t.
func (r snapshotReader) fetchAll(ctx context.Context, t *tables.Table, query string, f func([]tables.Row) error) error {
	if err := r.exec(ctx, t, fmt.Sprintf(declareSQL, query)); err != nil {
		return err
	}
	for {
		rows, err := r.fetch(ctx, t)
		if err != nil {
			return err
		}
		if len(rows) == 0 {
			return r.exec(ctx, t, closeCursorSQL)
		}
		if err := f(rows); err != nil {
			return err
		}
	}
}

// fetch reads the cursor's next page. It bypasses the driver's cache of descriptions, because the same statement has other
// columns for each table.
func (r snapshotReader) fetch(ctx context.Context, t *tables.Table) ([]tables.Row, error) {
	rows := make([]tables.Row, 0, tables.Page)
	err := r.read(ctx, "scan "+t.Name, func(tx pgx.Tx) error {
		statement := fmt.Sprintf("fetch %d from likectl_scan", tables.Page)
		result := tx.Conn().PgConn().ExecParams(ctx, statement, nil, nil, nil, []int16{pgx.BinaryFormatCode})
		for result.NextRow() {
			rows = append(rows, binaryRow(t, result.Values()))
		}
		_, err := result.Close()
		return err
	})
	return rows, err
}

// binaryRow is like rowOf, without an allocation for each value.
func binaryRow(t *tables.Table, values [][]byte) (r tables.Row) {
	for i, v := range values {
		if v == nil {
			continue
		}
		switch t.Columns[i].Kind {
		case tables.UUID, tables.Text, tables.Blob:
			r.Bytes = string(v)
		case tables.Bool:
			r.N[i] = int64(v[0])
		case tables.Small:
			r.N[i] = int64(smallint(v))
		case tables.Int, tables.OptionalInt:
			r.N[i] = bigint(v)
		case tables.Time, tables.TimeOrNever, tables.OptionalTime:
			infinite := bigint(v) == math.MinInt64 || bigint(v) == math.MaxInt64
			if !infinite {
				r.N[i] = timestamp(v).UnixMicro()
			}
		}
	}
	return r
}
