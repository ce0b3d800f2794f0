package postgres

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Tables returns a view of the store that reads and writes raw table rows.
func (s *Store) Tables() tables.Store { return s.tableStore() }

func (s *Store) tableStore() tableStore {
	read := func(ctx context.Context, what string, f func(pgx.Tx) error) error {
		err := withRetries(ctx, retryable, func() error { return s.withLongTx(ctx, pgx.TxOptions{AccessMode: pgx.ReadOnly}, f) })
		if err != nil {
			return s.readErr(what, err)
		}
		return nil
	}
	return tableStore{tableReader{read}, s}
}

type tableStore struct {
	tableReader
	s *Store
}

// tableReader reads table rows. Its read function supplies the transaction for each query.
type tableReader struct {
	read func(ctx context.Context, what string, f func(pgx.Tx) error) error
}

var sqlTypes = map[tables.Kind]string{
	tables.Small: "smallint", tables.Int: "bigint", tables.OptionalInt: "bigint", tables.Bool: "bool", tables.UUID: "uuid", tables.Text: "text",
	tables.Time: "timestamptz", tables.TimeOrNever: "timestamptz", tables.OptionalTime: "timestamptz", tables.Blob: "bytea",
}

// unnest returns SQL that presents the given columns of the rows as a relation named k. It also returns the query arguments.
func unnest(columns []tables.Column, rows []tables.Row) (string, []any) {
	args := make([]any, len(columns))
	arrays := tables.Join(columns, ", ", func(i int, c tables.Column) string {
		args[i] = array(c.Kind, i, rows)
		return fmt.Sprintf("$%d::%s[]", i+1, sqlTypes[c.Kind])
	})
	return fmt.Sprintf("unnest(%s) as k(%s)", arrays, tables.Names("", columns)), args
}

func array(kind tables.Kind, i int, rows []tables.Row) any {
	switch kind {
	case tables.UUID:
		return arrayOf(rows, func(r *tables.Row) pgtype.UUID { return pgtype.UUID{Bytes: [16]byte([]byte(r.Bytes)), Valid: true} })
	case tables.Text:
		return arrayOf(rows, func(r *tables.Row) string { return r.Bytes })
	case tables.Blob:
		return arrayOf(rows, func(r *tables.Row) []byte { return []byte(r.Bytes) })
	case tables.Bool:
		return arrayOf(rows, func(r *tables.Row) bool { return r.N[i] != 0 })
	case tables.OptionalInt:
		return arrayOf(rows, func(r *tables.Row) pgtype.Int8 { return pgtype.Int8{Int64: r.N[i], Valid: r.N[i] != 0} })
	case tables.Time, tables.TimeOrNever, tables.OptionalTime:
		return arrayOf(rows, func(r *tables.Row) pgtype.Timestamptz {
			if kind == tables.TimeOrNever && r.N[i] == 0 {
				return pgtype.Timestamptz{InfinityModifier: pgtype.NegativeInfinity, Valid: true}
			}
			return pgtype.Timestamptz{Time: time.UnixMicro(r.N[i]), Valid: kind != tables.OptionalTime || r.N[i] != 0}
		})
	default:
		return arrayOf(rows, func(r *tables.Row) int64 { return r.N[i] })
	}
}

func arrayOf[T any](rows []tables.Row, value func(*tables.Row) T) []T {
	values := make([]T, len(rows))
	for i := range rows {
		values[i] = value(&rows[i])
	}
	return values
}

// rowOf converts the driver's values to a Row. Null and -infinity become 0.
func rowOf(values []any) (r tables.Row) {
	for i, value := range values {
		switch v := value.(type) {
		case int16:
			r.N[i] = int64(v)
		case int64:
			r.N[i] = v
		case bool:
			if v {
				r.N[i] = 1
			}
		case time.Time:
			r.N[i] = v.UnixMicro()
		case [16]byte:
			r.Bytes = string(v[:])
		case []byte:
			r.Bytes = string(v)
		case string:
			r.Bytes = v
		}
	}
	return r
}

// queryRows runs a query whose result has a table's columns.
func queryRows(ctx context.Context, tx pgx.Tx, query string, args ...any) ([]tables.Row, error) {
	rows, err := tx.Query(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (tables.Row, error) {
		values, err := row.Values()
		return rowOf(values), err
	})
}

func (r tableReader) rows(ctx context.Context, what, query string, args []any) (all []tables.Row, err error) {
	err = r.read(ctx, what, func(tx pgx.Tx) (err error) { all, err = queryRows(ctx, tx, query, args...); return err })
	return all, err
}

func scanSQL(t *tables.Table, after *tables.Row, limit int) (query string, args []any) {
	key, where := tables.Names("", t.KeyColumns()), ""
	if after != nil {
		where = fmt.Sprintf("where (%s) > (%s)", key, tables.Join(t.KeyColumns(), ", ", func(i int, c tables.Column) string {
			if args = append(args, after.N[i]); c.Kind == tables.UUID {
				args[i] = [16]byte([]byte(after.Bytes))
			}
			return fmt.Sprintf("$%d::%s", i+1, sqlTypes[c.Kind])
		}))
	}
	return fmt.Sprintf("select %s from %s %s order by %s limit %d", tables.Names("", t.Columns), t.Name, where, key, limit), args
}

// sameKey returns the SQL condition that joins the aliases t and k on the table's key columns.
func sameKey(t *tables.Table) string {
	return fmt.Sprintf("(%s) = (%s)", tables.Names("t.", t.KeyColumns()), tables.Names("k.", t.KeyColumns()))
}

func deleteSQL(t *tables.Table, keys []tables.Row) (string, []any) {
	gone, args := unnest(t.KeyColumns(), keys)
	return fmt.Sprintf("delete from %s t using %s where %s", t.Name, gone, sameKey(t)), args
}

// insertRows inserts rows into t with the given ON CONFLICT action, and returns how many it wrote.
func insertRows(ctx context.Context, tx pgx.Tx, t *tables.Table, rows []tables.Row, onConflict string) (int64, error) {
	if len(rows) == 0 {
		return 0, nil
	}
	query, args := upsertSQL(t, rows, onConflict)
	tag, err := tx.Exec(ctx, query, args...)
	return tag.RowsAffected(), err
}

func (r tableReader) Scan(ctx context.Context, t *tables.Table, after *tables.Row, limit int) ([]tables.Row, error) {
	query, args := scanSQL(t, after, limit)
	return r.rows(ctx, "scan "+t.Name, query, args)
}

func (r tableReader) Get(ctx context.Context, t *tables.Table, keys []tables.Row) ([]tables.Row, error) {
	wanted, args := unnest(t.KeyColumns(), keys)
	return r.rows(ctx, "read "+t.Name, fmt.Sprintf("select %s from %s cross join lateral (select * from %s where (%s) = (%s) offset 0) t",
		tables.Names("t.", t.Columns), wanted, t.Name, tables.Names("", t.KeyColumns()), tables.Names("k.", t.KeyColumns())), args)
}

// snapshotSQL turns off the idle timeout, because the transaction is idle while the caller reads other databases. As
// the transaction's first query, it also makes Postgres take the snapshot.
const snapshotSQL = `select set_config('idle_in_transaction_session_timeout', '0', true), set_config('statement_timeout', $1, true)`

func (ts tableStore) Snapshot(ctx context.Context, f func(tables.Reader) error) error {
	return ts.snapshot(ctx, ts.s.with, func(r snapshotReader) error { return f(r) })
}

// snapshot takes its connection from [Store.with] or [Store.withServer].
func (ts tableStore) snapshot(ctx context.Context, with func(context.Context, func(session) error) error, f func(snapshotReader) error) (result error) {
	s := ts.s
	if err := s.acquireRead(ctx); err != nil {
		return s.readErr("open a snapshot", err)
	}
	defer s.releaseRead(ctx)
	err := with(ctx, func(on session) error {
		return pgx.BeginTxFunc(ctx, on, pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, snapshotSQL, fmt.Sprint(auditTimeout.Milliseconds())); err != nil {
				return err
			}
			inTx := tableReader{func(_ context.Context, what string, read func(pgx.Tx) error) error {
				if err := read(tx); err != nil {
					return s.readErr(what, err)
				}
				return nil
			}}
			result = f(snapshotReader{inTx, s})
			return result
		})
	})
	if err != nil && result == nil {
		return s.readErr("read a snapshot", err)
	}
	return result
}

// Estimate uses the planner's statistics, which a new table does not have yet.
func (ts tableStore) Estimate(ctx context.Context, t *tables.Table) (n int64, err error) {
	const query = `select coalesce(sum(greatest(reltuples, 0)), 0)::bigint from pg_class where relkind = 'r'
		and (oid = to_regclass($1::text) or oid in (select inhrelid from pg_inherits where inhparent = to_regclass($1::text)))`
	err = ts.read(ctx, "estimate "+t.Name, func(tx pgx.Tx) error { return tx.QueryRow(ctx, query, t.Name).Scan(&n) })
	return n, err
}

func (ts tableStore) Write(ctx context.Context, batches ...tables.Batch) error {
	_, err := ts.WriteIf(ctx, "", "", batches...)
	return err
}

// WriteIf is like Write, but writes only if the named row in likectl_notes has the given text. An empty text skips the
// check. The checked row stays locked, so a concurrent SetNote waits until the write ends.
func (ts tableStore) WriteIf(ctx context.Context, note, text string, batches ...tables.Batch) (written bool, err error) {
	err = ts.s.transact(ctx, "write copied rows", func(tx pgx.Tx) error {
		if written = text == ""; !written {
			if err := tx.QueryRow(ctx, "select text = $2 from likectl_notes where name = $1 for share", note, text).Scan(&written); err != nil || !written {
				return err
			}
		}
		batches, err := ts.skipErased(ctx, tx, batches)
		if err != nil {
			return err
		}
		return ts.writeBatches(ctx, tx, batches)
	})
	return written, err
}

// skipErased applies [tables.Batch.SkipErased] to a copy of the batches.
func (ts tableStore) skipErased(ctx context.Context, tx pgx.Tx, batches []tables.Batch) (_ []tables.Batch, err error) {
	inTx := tableReader{func(ctx context.Context, _ string, read func(pgx.Tx) error) error {
		if _, err := tx.Exec(ctx, "select pg_advisory_xact_lock_shared("+finishLock+")"); err != nil {
			return err
		}
		return read(tx)
	}}
	batches = slices.Clone(batches)
	for i, b := range batches {
		if b.SkipErased && err == nil {
			batches[i].Put, err = tables.WithoutErased(ctx, inTx, ts.s.HashUser, b.Table, b.Put)
		}
	}
	return batches, err
}

func (ts tableStore) writeBatches(ctx context.Context, tx pgx.Tx, batches []tables.Batch) error {
	var all pgx.Batch
	for i, b := range batches {
		unrecorded := "on"
		if b.Owned {
			unrecorded = "off"
			ts.queueOwnerCheck(&all, b)
		}
		all.Queue("select set_config('" + copierSetting + "', '" + unrecorded + "', true)")
		queueBatches(&all, batches[i:i+1])
	}
	return tx.SendBatch(ctx, &all).Close()
}

func queueBatches(all *pgx.Batch, batches []tables.Batch) {
	for _, b := range batches {
		if len(b.Delete) > 0 {
			query, args := deleteSQL(b.Table, b.Delete)
			all.Queue(query, args...)
		}
		replace := "nothing"
		if rest := b.Table.Columns[b.Table.Keys:]; len(rest) > 0 {
			replace = fmt.Sprintf("update set (%s) = row(%s)", tables.Names("", rest), tables.Names("excluded.", rest))
		}
		if len(b.Put) > 0 {
			query, args := upsertSQL(b.Table, b.Put, replace)
			all.Queue(query, args...)
		}
		if b.Table == tables.Outbox {
			all.Queue(skipCopiedIDsSQL)
		}
	}
}

func upsertSQL(t *tables.Table, rows []tables.Row, onConflict string) (string, []any) {
	columns, values := tables.Names("", t.Columns), "*"
	if t == tables.Edges {
		columns, values = columns+", was", "*, liked"
	}
	from, args := unnest(t.Columns, rows)
	return fmt.Sprintf("insert into %s as t (%s) select %s from %s on conflict (%s) do %s", t.Name, columns, values, from, tables.Names("", t.KeyColumns()), onConflict), args
}

func (ts tableStore) HashKey(ctx context.Context) (key store.UserHashKey, err error) {
	err = ts.read(ctx, "read the user hash key", func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, "select user_hash_key from likectl_meta").Scan((*[16]byte)(&key))
	})
	return key, err
}

func (ts tableStore) Adopt(ctx context.Context, key store.UserHashKey) error {
	err := ts.s.transact(ctx, "set the user hash key", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "update likectl_meta set user_hash_key = $1::uuid, epoch = greatest(epoch + 1, $2::bigint)",
			[16]byte(key), int64(time.Since(likes.ClockEpoch()).Seconds()))
		return err
	})
	if err == nil {
		ts.s.key.Store(&key)
	}
	return err
}
