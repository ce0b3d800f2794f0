package postgres

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likectl/pkg/retry"
)

// This file lets a slow server recover. The driver closes a connection whose caller stops waiting. Its replacement costs
// the server as much as dozens of statements, and is slow at first, so the next caller gives up too. Left alone, that
// cycle keeps the server overloaded long after the first stall.

// sparedFor is how long the reads on a replacement outlast their callers. An older connection gets no such patience,
// because its host may have died since.
const sparedFor = 30 * time.Second

// discard runs when the pool drops a connection.
func (s *Store) discard(conn *pgx.Conn) {
	if conn.IsClosed() {
		s.lostConn.Store(true)
	}
	hangUp(conn)
}

// spare marks a new connection, if it may replace a broken one.
func (s *Store) spare(l *link) {
	if s.lostConn.Load() {
		l.sparedUntil = time.Now().Add(sparedFor)
	}
}

func (l *link) spared() bool { return time.Now().Before(l.sparedUntil) }

// lasting returns the context for a statement whose caller can afford to be late, such as a poll.
func (s *Store) lasting(ctx context.Context, on session) (context.Context, context.CancelFunc) {
	if !on.spared() {
		return ctx, func() {}
	}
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

// runRead is like [session.run], for a statement that changes nothing. The caller must return its error to [pool.use].
func (s *Store) runRead(ctx context.Context, on session, statement string, p *params, row func([][]byte)) error {
	if !on.spared() {
		return s.runChecked(ctx, on, statement, p, row)
	}
	rows, err := s.runDetached(ctx, on, statement, p.clone())
	for _, values := range rows {
		row(values)
	}
	return err
}

// runDetached returns when the context ends, but lets the statement finish.
func (s *Store) runDetached(ctx context.Context, on session, statement string, p *params) ([][][]byte, error) {
	var rows [][][]byte
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := s.lasting(ctx, on)
		defer cancel()
		err = s.runChecked(ctx, on, statement, p, func(values [][]byte) { rows = append(rows, cloneRow(values)) })
	}()
	select {
	case <-done:
		return rows, err
	case <-ctx.Done():
		return nil, &abandonedError{ctx.Err(), done}
	}
}

func cloneRow(values [][]byte) [][]byte {
	own := make([][]byte, len(values))
	for i, v := range values {
		own[i] = bytes.Clone(v)
	}
	return own
}

// failedAttempt is a pool's last failure to connect.
type failedAttempt struct {
	began time.Time
	err   error
}

func (p *pool) acquire(ctx context.Context) (*pgxpool.Conn, error) {
	if err := p.slowStart(ctx); err != nil {
		return nil, err
	}
	began := time.Now()
	conn, err := p.driver.Acquire(ctx)
	if err != nil && ctx.Err() == nil {
		p.failed.Store(&failedAttempt{began, err})
	}
	return conn, err
}

// slowStart delays the caller while connections are being opened. Otherwise every caller would open its own after an
// outage, and on a slow server all would time out. A second attempt may begin after a moment, because the first may hang.
// While the server is down, those who wait share the error of the next attempt.
func (p *pool) slowStart(ctx context.Context) error {
	const pause, moment = 2 * time.Millisecond, 200 * time.Millisecond
	arrived := time.Now()
	for allowed := int32(1); ; {
		state := p.driver.Stat()
		if state.IdleConns() > 0 {
			return nil
		}
		last := p.failed.Load()
		if last != nil && last.began.After(arrived) && state.AcquiredConns() == 0 {
			return last.err
		}
		if state.ConstructingConns() < allowed {
			return nil
		}
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
		if time.Since(arrived) >= moment {
			allowed = 2
		}
	}
}
