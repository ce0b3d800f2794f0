package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// This file encodes a batch's arrays in Postgres's binary format, into one reused buffer. The encoder in pgx would
// allocate once per element, and take 2 % of a server's time.

// epoch2000 is the Postgres epoch, 2000-01-01, in Unix microseconds.
const epoch2000 = 946_684_800_000_000

// binaryFormat asks for all parameters and columns in binary.
func binaryFormat() []int16 { return []int16{1} }

// params are the encoded parameters of one statement.
type params struct {
	buf    []byte
	ends   []int
	values [][]byte
}

func (p *params) reset() { p.buf, p.ends = p.buf[:0], p.ends[:0] }

// clone returns a copy that shares no memory with p.
func (p *params) clone() *params {
	return &params{buf: slices.Clone(p.buf), ends: slices.Clone(p.ends)}
}

// mark returns the current number of parameters. Passing that number to [params.back] drops the parameters added since.
func (p *params) mark() int { return len(p.ends) }

func (p *params) back(mark int) {
	p.ends = p.ends[:mark]
	p.buf = p.buf[:p.ends[mark-1]]
}

// all returns the parameters in the order in which they were added.
func (p *params) all() [][]byte {
	p.values = p.values[:0]
	start := 0
	for _, end := range p.ends {
		p.values = append(p.values, p.buf[start:end])
		start = end
	}
	return p.values
}

func (p *params) end() { p.ends = append(p.ends, len(p.buf)) }

func (p *params) int2(v int16) {
	p.buf = binary.BigEndian.AppendUint16(p.buf, uint16(v)) //nolint:gosec // only the signedness changes; no bits are lost
	p.end()
}

func (p *params) int8(v int64) {
	p.buf = binary.BigEndian.AppendUint64(p.buf, uint64(v)) //nolint:gosec // only the signedness changes; no bits are lost
	p.end()
}

func (p *params) text(v string) {
	p.buf = append(p.buf, v...)
	p.end()
}

func (p *params) bytea(v []byte) {
	p.buf = append(p.buf, v...)
	p.end()
}

// byteas encodes a bytea array of n elements. It calls appendTo to append each element.
func (p *params) byteas(n int, appendTo func(i int, b []byte) []byte) {
	p.header(pgtype.ByteaOID, n)
	for i := range n {
		at := len(p.buf)
		p.buf = appendTo(i, append(p.buf, 0, 0, 0, 0))
		binary.BigEndian.PutUint32(p.buf[at:], uint32(len(p.buf)-at-4)) //nolint:gosec // an element is far smaller than 4 GB
	}
	p.end()
}

func (p *params) bool(v bool) {
	b := byte(0)
	if v {
		b = 1
	}
	p.buf = append(p.buf, b)
	p.end()
}

// header begins a one-dimensional array without nulls, indexed from 1.
func (p *params) header(oid uint32, n int) {
	for _, v := range [...]uint32{1, 0, oid, uint32(n), 1} { //nolint:gosec // n is a batch's size
		p.buf = binary.BigEndian.AppendUint32(p.buf, v)
	}
}

func (p *params) int2s(n int, at func(i int) int16) {
	p.header(pgtype.Int2OID, n)
	for i := range n {
		p.buf = append(p.buf, 0, 0, 0, 2)
		p.buf = binary.BigEndian.AppendUint16(p.buf, uint16(at(i))) //nolint:gosec // only the signedness changes; no bits are lost
	}
	p.end()
}

func (p *params) int8s(n int, at func(i int) int64) { p.wide(pgtype.Int8OID, n, at) }

func (p *params) times(n int, at func(i int) time.Time) {
	p.wide(pgtype.TimestamptzOID, n, func(i int) int64 { return at(i).UnixMicro() - epoch2000 })
}

func (p *params) wide(oid uint32, n int, at func(i int) int64) {
	p.header(oid, n)
	for i := range n {
		p.buf = append(p.buf, 0, 0, 0, 8)
		p.buf = binary.BigEndian.AppendUint64(p.buf, uint64(at(i))) //nolint:gosec // only the signedness changes; no bits are lost
	}
	p.end()
}

func (p *params) bools(n int, at func(i int) bool) {
	p.header(pgtype.BoolOID, n)
	for i := range n {
		b := byte(0)
		if at(i) {
			b = 1
		}
		p.buf = append(p.buf, 0, 0, 0, 1, b)
	}
	p.end()
}

func (p *params) time(v time.Time) { p.int8(v.UnixMicro() - epoch2000) }

func (p *params) uuids(n int, at func(i int) [16]byte) {
	p.header(pgtype.UUIDOID, n)
	for i := range n {
		e := at(i)
		p.buf = append(p.buf, 0, 0, 0, byte(len(e)))
		p.buf = append(p.buf, e[:]...)
	}
	p.end()
}

func smallint(b []byte) int16 { return int16(binary.BigEndian.Uint16(b)) } //nolint:gosec // only the signedness changes; no bits are lost
func bigint(b []byte) int64   { return int64(binary.BigEndian.Uint64(b)) } //nolint:gosec // only the signedness changes; no bits are lost
func boolean(b []byte) bool   { return b[0] != 0 }

// bigintOrZero reads null as 0.
func bigintOrZero(b []byte) int64 {
	if b == nil {
		return 0
	}
	return bigint(b)
}

// arrayHeader is the header length of a non-empty array.
const arrayHeader = 20

// elements calls f with each element of a one-dimensional array without nulls.
func elements(b []byte, f func(i int, element []byte)) {
	if len(b) < arrayHeader { // an empty array has no dimension
		return
	}
	b = b[arrayHeader:]
	for i := 0; len(b) > 0; i++ {
		size := binary.BigEndian.Uint32(b)
		f(i, b[4:4+size])
		b = b[4+size:]
	}
}

// variant is a statement with declared types, which need not use all its parameters.
type variant struct {
	sql   string
	types []uint32
}

const variantPrefix = "likectl_variant_"

// run executes a prepared statement on a connection of the pool; see [session.run]. It does not fail if
// likectl_meta.epoch grows meanwhile, so it is only for statements whose results do not depend on the epoch.
func (s *Store) run(ctx context.Context, statement string, p *params, row func([][]byte)) error {
	return s.withServer(ctx, func(c session) error { return c.run(ctx, statement, p, row) })
}

// run executes a prepared statement and passes each row to a callback, which must not keep the row. It reports success
// only after the server's ReadyForQuery message, because the server sends CommandComplete before it commits.
func (c session) run(ctx context.Context, statement string, p *params, row func([][]byte)) error {
	if c.local != "" {
		pipe := c.pipeline()
		pipe.add(statement, p)
		return pipe.run(ctx, func(_ int, values [][]byte) { row(values) })
	}
	if err := c.prepare(ctx, statement); err != nil {
		return err
	}
	rows := c.PgConn().ExecStatement(ctx, c.described(statement), p.all(), binaryFormat(), binaryFormat())
	for rows.NextRow() {
		row(rows.Values())
	}
	_, err := rows.Close()
	return err
}

// variantOf returns the SQL of a named statement.
func (c session) variantOf(statement string) variant {
	if sql := c.texts[statement]; sql != "" {
		return variant{sql: sql}
	}
	return preloadVariants()[statement]
}

// prepare prepares a statement on a direct connection, unless that was done before.
func (c session) prepare(ctx context.Context, statement string) error {
	if c.described(statement) != nil {
		return nil
	}
	v := c.variantOf(statement)
	description, err := c.PgConn().Prepare(ctx, statement, v.sql, v.types)
	late, failed := errors.AsType[*pgconn.PrepareError](err)
	if failed && late.ParseComplete { // the server would refuse the name a second time
		description = &pgconn.StatementDescription{Name: statement} // the driver then asks for the columns each time
	}
	c.PgConn().CustomData()[statement] = description
	return err
}

// described returns nil unless the statement is prepared. With its columns known, the server need not send them with each result.
func (c session) described(statement string) *pgconn.StatementDescription {
	description, _ := c.PgConn().CustomData()[statement].(*pgconn.StatementDescription)
	return description
}
