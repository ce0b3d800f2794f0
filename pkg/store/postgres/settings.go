package postgres

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// A connection pooler in transaction mode runs each transaction on any free server session. Another application may
// use that session next. Behind a pooler, the store must therefore leave nothing in the session: no SET, no named
// statement and no session lock. A client cannot query the pooler's mode, so the store always assumes transaction
// mode. Each transaction then sends the settings together with its statement, and the statement is planned every
// time.

// pooled reports whether conn goes through a connection pooler. A pooler announces a process id at startup that differs
// from pg_backend_pid().
func pooled(ctx context.Context, conn *pgconn.PgConn) (bool, error) {
	v, err := texts(ctx, conn, "select pg_backend_pid()")
	if err != nil {
		return false, err
	}
	return number(v[0]) != int64(conn.PID()), nil
}

// settingsSQL returns a statement that applies the store's settings. They last for the transaction if local is true,
// and otherwise for the session. The statement turns synchronous_commit on, unless the server has a stricter value.
func settingsSQL(timeout time.Duration, local bool) string {
	return fmt.Sprintf(`select set_config('statement_timeout', '%[1]d', %[2]t),
	set_config('idle_in_transaction_session_timeout', '%[1]d', %[2]t),
	set_config('plan_cache_mode', 'force_generic_plan', %[2]t), set_config('enable_seqscan', 'off', %[2]t),
	set_config('enable_hashjoin', 'off', %[2]t), set_config('enable_mergejoin', 'off', %[2]t),
	set_config('max_parallel_workers_per_gather', '0', %[2]t), set_config('jit', 'off', %[2]t),
	set_config('synchronous_commit', case current_setting('synchronous_commit') when 'remote_apply' then 'remote_apply' else 'on' end, %[2]t)`,
		timeout.Milliseconds(), local)
}

// sessionSQL returns the SQL that initializes a direct connection. It shortens the TCP keepalives, because no server
// timeout runs between the messages of a pipeline. With the default keepalives, a client that vanished at that point
// would hold its locks for two hours.
func sessionSQL(timeout time.Duration) string {
	return `set default_transaction_isolation = 'read committed';
	set tcp_keepalives_idle = 5; set tcp_keepalives_interval = 2; set tcp_keepalives_count = 3;
	` + settingsSQL(timeout, false)
}

// isolationSQL sets the isolation level for one implicit transaction.
const isolationSQL = "set transaction_isolation = 'read committed'"

// changedSetting is a nonexistent setting. A statement reads it to fail on purpose.
const changedSetting = "likectl_server_changed"

// sameServerSQL returns a select column that raises an error unless the server has the given start time. A connection
// to a pooler survives failovers and upgrades, so it could otherwise reach a new server while keeping the old server's
// epoch.
func sameServerSQL(started int64) string {
	return fmt.Sprintf("case when %s <> %d then current_setting('%s') end", startedSQL, started, changedSetting)
}

// serverChanged reports whether the checks of a new connection would now have another result: err was raised by
// sameServerSQL, or a table has got row security. If so, the transaction applied nothing.
func serverChanged(err error) bool {
	pgErr, ok := rolledBack(err)
	return ok && pgErr.Code == "42704" && strings.Contains(pgErr.Message, changedSetting) || rowSecurityBegan(err)
}

// searchPath is the search_path for the tables. If it is "", the server's default applies.
type searchPath string

// takePath removes search_path from the start-up parameters, where poolers refuse it.
func takePath(c *pgx.ConnConfig) searchPath {
	path := c.RuntimeParams["search_path"]
	delete(c.RuntimeParams, "search_path")
	return searchPath(path)
}

// column returns an extra select column that sets the path, or "" if the path is empty.
func (p searchPath) column(local bool) string {
	if p == "" {
		return ""
	}
	return fmt.Sprintf(", set_config('search_path', %s, %t)", literal(string(p)), local)
}

// scope returns a statement to put in front of other SQL. It sets the search path for that transaction only.
func (p searchPath) scope() string { return "select 1" + p.column(true) + ";" }

func literal(s string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(s) + "'"
}

// The methods below wrap the methods of pgx.Conn. Behind a pooler, each statement runs in a transaction that first
// applies the store's settings.

// Begin starts a transaction.
func (c session) Begin(ctx context.Context) (pgx.Tx, error) { return c.BeginTx(ctx, pgx.TxOptions{}) }

// BeginTx starts a transaction.
func (c session) BeginTx(ctx context.Context, o pgx.TxOptions) (pgx.Tx, error) {
	if c.local == "" {
		return c.Conn.BeginTx(ctx, o)
	}
	if o.IsoLevel == "" {
		o.IsoLevel = pgx.ReadCommitted
	}
	o.BeginQuery = fmt.Sprintf("begin isolation level %s %s %s; %s", o.IsoLevel, o.AccessMode, o.DeferrableMode, c.local)
	return c.Conn.BeginTx(ctx, o)
}

// scoped runs f with the session's settings in effect, and opens a transaction for that if necessary. The function f
// must send its statements to c.Conn.
func (c session) scoped(ctx context.Context, f func() error) error {
	if c.local == "" || c.PgConn().TxStatus() != 'I' {
		return f()
	}
	return pgx.BeginFunc(ctx, c, func(pgx.Tx) error { return f() })
}

// Exec runs a statement.
func (c session) Exec(ctx context.Context, sql string, args ...any) (tag pgconn.CommandTag, err error) {
	err = c.scoped(ctx, func() error { tag, err = c.Conn.Exec(ctx, sql, args...); return err })
	return tag, err
}

// QueryRow returns a lazy row. The statement runs only when Scan is called.
func (c session) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	return lazyRow(func(dest ...any) error {
		return c.scoped(ctx, func() error { return c.Conn.QueryRow(ctx, sql, args...).Scan(dest...) })
	})
}

// poll is like QueryRow, but keeps the statement prepared on a direct connection. It is for statements that every
// process repeats, and that cost more to plan than to run.
func (c session) poll(ctx context.Context, sql string, args ...any) pgx.Row {
	if c.local == "" {
		args = append([]any{pgx.QueryExecModeCacheStatement}, args...)
	}
	return c.QueryRow(ctx, sql, args...)
}

// Query runs a statement that changes nothing. Behind a pooler its transaction is never committed. That transaction
// is read-only, so that a write fails instead of being lost.
func (c session) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	if c.local == "" || c.PgConn().TxStatus() != 'I' {
		return c.Conn.Query(ctx, sql, args...)
	}
	tx, err := c.BeginTx(ctx, pgx.TxOptions{AccessMode: pgx.ReadOnly})
	if err != nil {
		return nil, err
	}
	rows, err := tx.Query(ctx, sql, args...)
	return closing(rows, err, func() { _ = tx.Rollback(ctx) })
}

type lazyRow func(dest ...any) error

func (r lazyRow) Scan(dest ...any) error { return r(dest...) }

// closingRows wraps rows, and calls a function once they are closed or read to the end.
type closingRows struct {
	pgx.Rows
	done func()
}

func closing(rows pgx.Rows, err error, done func()) (pgx.Rows, error) {
	if err != nil {
		done()
		return nil, err
	}
	return &closingRows{rows, done}, nil
}

func (r *closingRows) Next() bool {
	if r.Rows.Next() {
		return true
	}
	r.Close()
	return false
}

func (r *closingRows) Close() {
	r.Rows.Close()
	if done := r.done; done != nil {
		r.done = nil
		done()
	}
}

// pipeline is a list of prepared statements that are sent together as one transaction.
type pipeline struct {
	on    session
	batch pgconn.Batch
	named []string // the statements that must be prepared
}

func (c session) pipeline() *pipeline {
	p := &pipeline{on: c}
	if c.local != "" {
		p.batch.ExecParams(isolationSQL, nil, nil, nil, nil)
		p.batch.ExecParams(c.local, nil, nil, nil, nil)
	}
	return p
}

func (p *pipeline) add(statement string, values *params) {
	if p.on.local == "" {
		p.named = append(p.named, statement)
		p.batch.ExecPrepared(statement, values.all(), binaryFormat(), binaryFormat())
		return
	}
	v := p.on.variantOf(statement)
	p.batch.ExecParams(v.sql, values.all(), v.types, binaryFormat(), binaryFormat())
}

// run sends the pipeline and calls row for each result row, with the index of the statement that returned it. A nil
// error means that the transaction has committed.
func (p *pipeline) run(ctx context.Context, row func(statement int, values [][]byte)) error {
	for _, statement := range p.named {
		if err := p.on.prepare(ctx, statement); err != nil {
			return err
		}
	}
	results := p.on.PgConn().ExecBatch(ctx, &p.batch)
	n := 0
	if p.on.local != "" {
		n = -2
	}
	for ; results.NextResult(); n++ {
		rows := results.ResultReader()
		for rows.NextRow() {
			if n >= 0 {
				row(n, rows.Values())
			}
		}
		if _, err := rows.Close(); err != nil {
			_ = results.Close() // Close would repeat the same error
			return err
		}
	}
	return results.Close()
}
