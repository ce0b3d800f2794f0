package sqlite

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"net/url"
	"strconv"
	"strings"

	"modernc.org/sqlite"
)

// maxRows is the maximum number of rows in one statement. It is a power of two. With 7 columns, it stays well
// below SQLite's limit of 32,766 parameters.
const maxRows = 1024

// Connection settings:
//
//   - The writer checkpoints at 32 MB of WAL, instead of 4 MB. That writes hot
//     pages less often, leaves time for the background checkpoints, and adds
//     under a second to recovery.
//   - temp_store keeps statement journals in memory, which makes batches 50%
//     faster.
//   - secure_delete zeroes deleted rows, so that an erased user's edges are not
//     left in the file. Page splits still leave copies of under 1% of rows,
//     until an offline VACUUM. The setting costs 4 to 9% of a batch's time.
//     If it were on only during erasures, copies of a third of the erased rows
//     would remain.
const (
	busyMillis    = "5000"
	commonPragmas = "?_pragma=busy_timeout(" + busyMillis + ")&_pragma=journal_mode(WAL)&_pragma=synchronous(FULL)"
	writerPragmas = commonPragmas +
		"&_pragma=temp_store(MEMORY)&_pragma=wal_autocheckpoint(8192)&_pragma=journal_size_limit(67108864)" +
		"&_pragma=secure_delete(1)"
	readerPragmas = commonPragmas + "&_pragma=query_only(1)"
)

// statement is an SQL template. The part in braces is repeated for each row,
// with # replaced by the row's number.
type statement string

const (
	begin     statement = "BEGIN IMMEDIATE"
	beginRead statement = "BEGIN"
	commit    statement = "COMMIT"
	rollback  statement = "ROLLBACK"
)

// sql returns the text for n rows.
func (s statement) sql(n int) string {
	head, rest, ok := strings.Cut(string(s), "{")
	if !ok {
		return string(s)
	}
	row, tail, _ := strings.Cut(rest, "}")
	var b strings.Builder
	b.WriteString(head)
	for i := range n {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(strings.ReplaceAll(row, "#", strconv.Itoa(i)))
	}
	b.WriteString(tail)
	return b.String()
}

// conn is one connection with its prepared statements, used by one goroutine at a time. It talks to the driver
// directly, because database/sql would add locking, conversions and a lookup to every statement of a batch.
type conn struct {
	driver.Conn
	prepared map[preparedKey]driver.Stmt
	args     []driver.NamedValue
	row      []driver.Value
	recorder recorder
	written  writeSet
}

type preparedKey struct {
	statement
	rows int
}

// dsn returns the data source name for a file. It is a URI, so that the path may contain a question mark.
func dsn(path, pragmas string) string {
	return "file:" + (&url.URL{Path: path}).EscapedPath() + pragmas
}

func connect(ctx context.Context, path, pragmas string) (*conn, error) {
	connector, err := sqlite.NewConnector(dsn(path, pragmas))
	if err != nil {
		return nil, err
	}
	dc, err := connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return &conn{Conn: dc, prepared: make(map[preparedKey]driver.Stmt)}, nil
}

// dial opens a connection and checks that the file is in WAL mode. Some network file systems silently keep
// another journal mode, in which readers block the writer.
func dial(ctx context.Context, path, pragmas string) (*conn, error) {
	c, err := connect(ctx, path, pragmas)
	if err != nil {
		return nil, err
	}
	mode := ""
	err = c.query(ctx, "PRAGMA journal_mode", 1, func(v []driver.Value) { mode, _ = v[0].(string) })
	if err == nil && mode != "wal" {
		err = fmt.Errorf("its journal mode is %q and cannot be WAL: the data folder must be on a local file system", mode)
	}
	if err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

func (c *conn) close() error {
	errs := make([]error, 0, len(c.prepared)+1)
	for _, stmt := range c.prepared {
		errs = append(errs, stmt.Close())
	}
	return errors.Join(append(errs, c.Close())...)
}

// prepare returns the prepared form of s for n rows. Each connection prepares it only once.
func (c *conn) prepare(ctx context.Context, s statement, n int) (driver.Stmt, error) {
	key := preparedKey{s, n}
	if stmt, ok := c.prepared[key]; ok {
		return stmt, nil
	}
	p, ok := c.Conn.(driver.ConnPrepareContext)
	if !ok {
		return nil, errors.New("the driver cannot prepare with a context")
	}
	stmt, err := p.PrepareContext(ctx, s.sql(n))
	if err != nil {
		return nil, err
	}
	c.prepared[key] = stmt
	return stmt, nil
}

// bind appends arguments for the next statement.
func (c *conn) bind(values ...int64) {
	for _, v := range values {
		c.args = append(c.args, driver.NamedValue{Ordinal: len(c.args) + 1, Value: v})
	}
}

// bindBytes appends a blob, which must not change until the statement has run.
func (c *conn) bindBytes(b []byte) {
	c.args = append(c.args, driver.NamedValue{Ordinal: len(c.args) + 1, Value: b})
}

// bindText appends string arguments for the next statement.
func (c *conn) bindText(values ...string) {
	for _, v := range values {
		c.args = append(c.args, driver.NamedValue{Ordinal: len(c.args) + 1, Value: v})
	}
}

// bindNulls appends n NULL arguments. They pad a list of keys, and match no row.
func (c *conn) bindNulls(n int) {
	for range n {
		c.args = append(c.args, driver.NamedValue{Ordinal: len(c.args) + 1})
	}
}

// exec runs the statement for n rows with the bound arguments.
func (c *conn) exec(ctx context.Context, s statement, n int) error {
	defer c.unbind()
	stmt, err := c.prepare(ctx, s, n)
	if err != nil {
		return err
	}
	e, ok := stmt.(driver.StmtExecContext)
	if !ok {
		return errors.New("the driver cannot execute with a context")
	}
	_, err = e.ExecContext(ctx, c.args)
	return err
}

// execOnce runs a text that differs each time, and so is not kept prepared.
func (c *conn) execOnce(ctx context.Context, text string) error {
	e, ok := c.Conn.(driver.ExecerContext)
	if !ok {
		return errors.New("the driver cannot execute with a context")
	}
	_, err := e.ExecContext(ctx, text, nil)
	return err
}

// query runs the statement for n rows with the bound arguments, and calls fn with each result row. fn must not
// keep the values.
func (c *conn) query(ctx context.Context, s statement, n int, fn func([]driver.Value)) (err error) {
	defer c.unbind()
	stmt, err := c.prepare(ctx, s, n)
	if err != nil {
		return err
	}
	q, ok := stmt.(driver.StmtQueryContext)
	if !ok {
		return errors.New("the driver cannot query with a context")
	}

	rows, err := q.QueryContext(ctx, c.args)
	if err != nil {
		return err
	}
	defer func() {
		// Close repeats the error of the row that failed.
		if e := rows.Close(); err == nil {
			err = e
		}
	}()

	columns := len(rows.Columns())
	c.row = append(c.row[:0], make([]driver.Value, columns)...)
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		err := rows.Next(c.row)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		fn(c.row)
	}
}

// uninterrupted returns the context for statements that only look up some keys. For a context that can end, the driver
// starts a goroutine with each statement, which costs more than the lookups.
func uninterrupted(ctx context.Context) context.Context { return context.WithoutCancel(ctx) }

func (c *conn) unbind() { c.args = c.args[:0] }

// rollback ends any open transaction. It ignores the error, which only means
// that SQLite has already rolled back.
func (c *conn) rollback(ctx context.Context) { _ = c.exec(ctx, rollback, 1) }

// padded rounds n up to a power of two. Queries are prepared only for those numbers of keys, so callers fill the rest
// with NULL.
func padded(n int) int { return 1 << bits.Len(uint(n-1)) }

// chunk returns how many of n rows the next statement should write: the largest power of two that fits, up to
// maxRows. Statements are prepared only for those sizes, and a write cannot be padded with NULL rows as a query can.
func chunk(n int) int { return min(maxRows, 1<<(bits.Len(uint(n))-1)) }

// number returns an integer column's value, or 0 for NULL. The tables are STRICT, so no other type can occur.
func number(v driver.Value) int64 {
	n, _ := v.(int64)
	return n
}
