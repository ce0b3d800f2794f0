package postgres

import (
	"context"
	"errors"
	"slices"
)

// This file lets a slow server recover. The driver closes a connection whose caller stops waiting. Its replacement is a
// new server process, which must plan every statement again, so the next caller gives up too. Left alone, that cycle
// keeps the server overloaded long after the first stall. Reads and polls therefore outlast their callers, and only the
// store's own timeout ends a connection.

// lasting returns the context for a statement whose caller can afford to be late, such as a poll.
func (s *Store) lasting(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), s.timeout)
}

// abandonedError means that a statement is still running. Its connection is in use until done is closed.
type abandonedError struct {
	error
	done <-chan struct{}
}

func (e *abandonedError) Unwrap() error { return e.error }

// afterStatement calls release at once or, if the outcome is an abandoned statement, when that has ended.
func afterStatement(outcome error, release func()) {
	running, ok := errors.AsType[*abandonedError](outcome)
	if !ok {
		release()
		return
	}
	go func() {
		<-running.done
		release()
	}()
}

// outlast returns when the context ends, but lets the statement finish. The caller must return the error to [pool.use],
// and must not touch the statement's results after an [abandonedError].
func (s *Store) outlast(ctx context.Context, statement func(context.Context) error) error {
	if err := ctx.Err(); err != nil {
		return &unsentError{err}
	}
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := s.lasting(ctx)
		defer cancel()
		err = statement(ctx)
	}()
	select {
	case <-done:
		return err
	case <-ctx.Done():
		return &abandonedError{ctx.Err(), done}
	}
}

// runRead is like [session.run], for a statement that changes nothing and may [Store.outlast] its caller. A statement
// that fails delivers no row.
func (s *Store) runRead(ctx context.Context, on session, statement string, p *params, row func([][]byte)) error {
	own := p.clone()
	var rows rowBuffer
	err := s.outlast(ctx, func(ctx context.Context) error { return s.runChecked(ctx, on, statement, own, rows.add) })
	if err != nil {
		return err
	}
	rows.each(row)
	return nil
}

// rowBuffer copies the rows of one result, with few allocations.
type rowBuffer struct {
	data    []byte
	values  [][]byte
	columns int
}

func (b *rowBuffer) add(row [][]byte) {
	b.columns = len(row)
	for _, value := range row {
		b.values = append(b.values, b.keep(value))
	}
}

// keep returns a copy of a value. Null stays nil, and an empty value does not become nil.
func (b *rowBuffer) keep(value []byte) []byte {
	const leastBlock, mostBlock = 256, 64 << 10
	if value == nil {
		return nil
	}
	if len(value) >= cap(b.data)-len(b.data) {
		block := min(max(2*cap(b.data), leastBlock), mostBlock)
		b.data = make([]byte, 0, max(block, len(value)))
	}
	start := len(b.data)
	b.data = append(b.data, value...)
	return slices.Clip(b.data[start:])
}

func (b *rowBuffer) each(row func([][]byte)) {
	for values := range slices.Chunk(b.values, max(b.columns, 1)) {
		row(values)
	}
}
