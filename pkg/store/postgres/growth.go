package postgres

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// This file opens a pool's connections. While the pool has some, a further one is opened in the background, and callers take
// whichever is free first. So a server or a pooler that has no further connection delays a statement, but never fails it.

const (
	// BasicConns is how many connections a pool needs to serve well. See [pool.leaveRoom] for when it opens more.
	BasicConns = 8
	// growthPause is how long a pool does without a further connection after it was denied one.
	growthPause = 2 * time.Second
	// growthRest is the pause before a connection beyond unpacedConns, in multiples of the time that the last one took. A server
	// that is short of CPU time would otherwise spend it on new connections. longestRest ends the pause after a stall.
	growthRest   = 20
	longestRest  = 20 * time.Second
	unpacedConns = 3
)

var (
	errNotFirst   = errors.New("the pool has other connections")
	errServerBusy = errors.New("the server's remaining connections are left to other clients")
)

// growth is the state of a pool's attempts to connect.
type growth struct {
	failed   atomic.Pointer[failedAttempt]
	denied   atomic.Pointer[time.Time]
	attempts atomic.Int32 // in the background
	rested   atomic.Int64 // when the next connection beyond unpacedConns may be opened, in Unix nanoseconds
	// released wakes one waiting caller. It is nil for a borrowed pool, which opens connections in its own way.
	released chan struct{}
}

// failedAttempt is a pool's last failure to connect.
type failedAttempt struct {
	began time.Time
	err   error
}

// The context keys of a caller that takes any connection, and of an attempt in the background.
type (
	takesAny     struct{}
	inBackground struct{}
)

// hiddenDeadline ends with its context. The driver would apply that context's deadline to its ping of an idle connection.
type hiddenDeadline struct{ context.Context }

func (hiddenDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }

func (c hiddenDeadline) Value(key any) any {
	if key == (takesAny{}) {
		return true
	}
	return c.Context.Value(key)
}

// LacksConnections reports whether the store was just denied a further connection.
func (s *Store) LacksConnections() bool { return s.pool.wasDenied() }

func (p *pool) wasDenied() bool {
	at := p.denied.Load()
	return at != nil && time.Since(*at) < growthPause
}

func (p *pool) acquire(ctx context.Context) (*pgxpool.Conn, error) {
	for {
		if err := p.awaitConnection(ctx); err != nil {
			return nil, err
		}

		began := time.Now()
		conn, err := p.driver.Acquire(hiddenDeadline{ctx}) //nolint:contextcheck // it wraps the given context
		if errors.Is(err, errNotFirst) {
			continue // another caller was quicker
		}
		if isDenial(err) && p.open() > 0 && p.released != nil && ctx.Err() == nil {
			continue // another attempt has got the last connection
		}
		if err != nil && ctx.Err() == nil {
			p.failed.Store(&failedAttempt{began, err})
		}
		return conn, err
	}
}

func (p *pool) release(conn *pgxpool.Conn) {
	conn.Release()
	select {
	case p.released <- struct{}{}:
	default:
	}
}

// open returns the number of established connections.
func (p *pool) open() int32 {
	state := p.driver.Stat()
	return state.IdleConns() + state.AcquiredConns()
}

// awaitConnection returns once a connection is idle, the pool is full, or the caller may open its first connection.
//
// Connections are opened one at a time. Otherwise every caller would open its own after an outage, and on a slow server all
// would time out. A second attempt may begin after a moment, because the first may hang. While the server is down, those who
// wait share the error of the next attempt.
func (p *pool) awaitConnection(ctx context.Context) error {
	const pause, moment = 2 * time.Millisecond, 200 * time.Millisecond
	arrived := time.Now()
	for allowed := int32(1); ; {
		state := p.driver.Stat()
		if state.IdleConns() > 0 {
			return nil
		}

		grows := p.released != nil && state.AcquiredConns() > 0 && state.TotalConns() < state.MaxConns()
		last := p.failed.Load()
		if last != nil && last.began.After(arrived) && (state.AcquiredConns() == 0 || grows && !isDenial(last.err)) {
			return last.err
		}
		if grows {
			p.grow(ctx, allowed)
		} else if state.ConstructingConns() < allowed {
			return nil
		}

		select {
		case <-p.released:
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
		if time.Since(arrived) >= moment {
			allowed = 2
		}
	}
}

// grow opens a connection in the background, unless so many attempts are running.
func (p *pool) grow(ctx context.Context, allowed int32) {
	if p.open() >= unpacedConns && time.Now().UnixNano() < p.rested.Load() {
		return
	}
	running := p.attempts.Load()
	if running >= allowed || p.wasDenied() || !p.attempts.CompareAndSwap(running, running+1) {
		return
	}

	go func() {
		defer p.attempts.Add(-1)
		began := time.Now()
		conn, err := p.driver.Acquire(context.WithValue(context.WithoutCancel(ctx), inBackground{}, true))
		rest := min(growthRest*time.Since(began), longestRest)
		p.rested.Store(time.Now().Add(rest).UnixNano())
		switch {
		case err == nil:
			p.release(conn)
		case isDenial(err):
			p.denied.Store(new(time.Now()))
		default:
			p.failed.Store(&failedAttempt{began, err})
		}
	}()
}

// isDenial reports whether a server or a pooler has no further connection. A pooler in session mode says so by not answering.
func isDenial(err error) bool {
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok {
		const tooManyConnections = "53300"
		return pgErr.Code == tooManyConnections || strings.Contains(pgErr.Message, "no more connections allowed")
	}
	return errors.Is(err, errServerBusy) || errors.Is(err, context.DeadlineExceeded)
}

// beforeConnect keeps a caller from waiting for a new connection while the pool has others.
func (p *pool) beforeConnect(ctx context.Context) error {
	if ctx.Value(takesAny{}) != nil && p.open() > 0 {
		return errNotFirst
	}
	return nil
}
