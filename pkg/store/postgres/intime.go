package postgres

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
)

// A statement can reach the server after its sender has timed out, for example from a socket buffer or after a server
// stall. A new operation from a client always overwrites the edge, so a late statement would undo newer, acknowledged
// operations. Every batch of new operations therefore carries its sender's deadline, in server time, and applies
// nothing once the deadline has passed. The deadline is checked again for each existing edge, since the batch may
// have waited for locks. Replays need no deadline, because they never overwrite an edge that has a later timestamp.

// errLate means that a batch arrived after its deadline and was not applied. The sender has normally stopped waiting
// by then, so it sees this error only if its estimate of the server's clock was wrong.
var errLate = errors.New("it reached the server after its deadline")

// overdue reports whether a batch was rolled back because its deadline passed while it waited for the lock on an edge.
func overdue(err error) bool {
	pgErr, ok := rolledBack(err)
	return ok && pgErr.Code == "22012" // division_by_zero, raised by issueRule
}

// late handles a missed deadline. It refreshes the estimate of the server's clock for the next attempt, and returns
// errLate.
func (s *Store) late(ctx context.Context) error {
	_, err := s.Now(ctx)
	return errors.Join(errLate, err)
}

// serverClock estimates the server's time as an offset from this process's monotonic clock.
type serverClock struct {
	started time.Time    // reference point on this process's monotonic clock
	ahead   atomic.Int64 // the server's clock minus time.Since(started), in microseconds
}

// read updates the estimate from a time that the server reported. The estimate lags by up to the transit time of the
// response, so a deadline can be slightly early but not late.
func (c *serverClock) read(server time.Time) {
	c.ahead.Store(server.UnixMicro() - time.Since(c.started).Microseconds())
}

// at converts a local time to server time, in Unix microseconds.
func (c *serverClock) at(t time.Time) int64 {
	return t.Sub(c.started).Microseconds() + c.ahead.Load()
}

// serverDeadline returns the latest time at which a statement may start: the context's deadline, in server time.
func (s *Store) serverDeadline(ctx context.Context) int64 {
	end, ok := ctx.Deadline()
	if !ok { // Commit always sets a deadline
		end = time.Now().Add(s.timeout)
	}
	return s.server.at(end) - epoch2000
}

// syncClock reads the server's clock. It runs on each new connection, which may lead to another server after a
// failover.
func (s *Store) syncClock(ctx context.Context, conn *pgx.Conn) error {
	var now time.Time
	if err := conn.QueryRow(ctx, "select clock_timestamp()").Scan(&now); err != nil {
		return err
	}
	s.server.read(now)
	return nil
}
