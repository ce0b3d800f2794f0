package postgres

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
)

// A history of the database is a stretch in which versions and clocks only grow. A
// replica that is promoted begins another one, since it may not have all that its
// primary acknowledged; the server counts it as a timeline. So the epoch of whatever
// is read is the epoch in likectl_meta, which migrations raise, and the timeline
// below it, and it belongs to the connection that has read it: for a while after a
// promotion a pool holds connections of both servers.
//
// Which of two histories is the newer one is decided by the timeline before the epoch in
// likectl_meta: a rewind of the log raises that one ([Store.Rewind]), and a replica may
// be promoted without it.

// timelineBits is where the timeline ends in an epoch.
const timelineBits = 32

// epochSQL reads both parts, and whether the server takes writes.
const epochSQL = `
select epoch, pg_is_in_recovery(), current_setting('transaction_read_only'), ` + timelineSQL + `
from likectl_meta`

// timelineSQL is the server's timeline. A segment of the log begins its name with it, in 8
// hexadecimal digits; a standby writes none, and follows the newer one of those that it was
// sent and that it has begun to replay. It is sent only what goes on from where it is.
const timelineSQL = `case when pg_is_in_recovery()
	then greatest((select timeline_id from pg_control_checkpoint()), (select max(received_tli) from pg_stat_wal_receiver))
	else ('x' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8))::bit(32)::bigint end`

// errStandby: a server that replays another one's log, so neither takes writes nor
// knows the newest ones.
var errStandby = errors.New("the server is a standby, and has not been promoted")

// errOldHistory: two servers are up that both were primary, and this is the older one.
var errOldHistory = errors.New("the server is in an older history than another one that has answered: a replica was promoted, " +
	"and this is the primary from before, whose later writes are lost")

// session is a connection and the history that it reads and writes.
type session struct {
	*pgx.Conn
	epoch likes.Epoch
}

// epochKey is where a connection keeps its epoch.
const epochKey = "likectl epoch"

func sessionOf(conn *pgx.Conn) session {
	epoch, _ := conn.PgConn().CustomData()[epochKey].(likes.Epoch)
	return session{conn, epoch}
}

// timeline and metaEpoch are the parts of an epoch.
func timeline(e likes.Epoch) int64  { return int64(e) & (1<<timelineBits - 1) }
func metaEpoch(e likes.Epoch) int64 { return int64(e) >> timelineBits }

// age orders histories: the newer one has the greater number.
func age(e likes.Epoch) int64 { return timeline(e)<<(63-timelineBits) | metaEpoch(e) }

// histories is the newest history that has answered, by its age.
type histories struct{ newest atomic.Int64 }

// see notes a history, unless it is older than one that has been seen.
func (h *histories) see(epoch likes.Epoch) error {
	for {
		newest := h.newest.Load()
		switch {
		case age(epoch) < newest:
			return errOldHistory
		case age(epoch) == newest || h.newest.CompareAndSwap(newest, age(epoch)):
			return nil
		}
	}
}

// ofServer returns an error only if a server has answered since that was promoted: an
// epoch that was raised on the same one is no matter for statements that read it
// themselves.
func (h *histories) ofServer(epoch likes.Epoch) error {
	if timeline(epoch) < h.newest.Load()>>(63-timelineBits) {
		return errOldHistory
	}
	return nil
}

// lost returns the epoch in likectl_meta that has been seen, if a server of a newer
// timeline has an older one: its promotion has lost what raised it, and what caches hold
// would win over what it counts now.
func (h *histories) lost(epoch likes.Epoch) (meta int64, lost bool) {
	newest := h.newest.Load()
	meta = newest & (1<<(63-timelineBits) - 1)
	return meta, timeline(epoch) > newest>>(63-timelineBits) && metaEpoch(epoch) < meta
}

// enter finds out which history a new connection is in. It belongs to dialling: where
// one host is refused, the next one is tried.
func (s *Store) enter(ctx context.Context, conn *pgconn.PgConn) error {
	results, err := conn.Exec(ctx, epochSQL).ReadAll()
	if err != nil {
		return fmt.Errorf("read the epoch: %w", err)
	}
	if len(results) != 1 || len(results[0].Rows) != 1 {
		return errors.New("read the epoch: likectl_meta has not one row")
	}
	row := results[0].Rows[0]
	if standby := string(row[1]) == "t"; standby && !s.replica {
		return errStandby
	}
	if s.hosts > 1 && !s.replica && string(row[2]) == "on" {
		return errReadOnly
	}
	meta, err1 := strconv.ParseInt(string(row[0]), 10, 63-timelineBits)
	line, err2 := strconv.ParseInt(string(row[3]), 10, timelineBits+1)
	if err := errors.Join(err1, err2); err != nil {
		return fmt.Errorf("read the epoch: %w", err)
	}
	epoch := likes.Epoch(meta<<timelineBits | line)
	if raised, lost := s.history.lost(epoch); lost && !s.replica {
		raise := fmt.Sprintf("update likectl_meta set epoch = greatest(epoch, %d)", raised)
		if _, err := conn.Exec(ctx, raise).ReadAll(); err != nil {
			return fmt.Errorf("raise the epoch to what it was before the promotion: %w", err)
		}
		return s.enter(ctx, conn)
	}
	if err := s.history.see(epoch); err != nil {
		return err
	}
	conn.CustomData()[epochKey] = epoch
	return nil
}

// current says whether a connection may be used: one of an older history is closed
// instead, and another one is taken.
func (s *Store) current(_ context.Context, conn *pgx.Conn) (bool, error) {
	return age(sessionOf(conn).epoch) >= s.history.newest.Load(), nil
}

// with lends a connection of the newest history. If a newer one was seen by the time
// that f returns, what f read may never have been so, and what it wrote may be lost:
// an error, of which writes do not know whether they were applied.
func (s *Store) with(ctx context.Context, f func(session) error) error {
	return s.lend(ctx, f, s.history.see)
}

// withServer is with for statements that read the epoch of likectl_meta themselves.
func (s *Store) withServer(ctx context.Context, f func(session) error) error {
	return s.lend(ctx, f, s.history.ofServer)
}

func (s *Store) lend(ctx context.Context, f func(session) error, still func(likes.Epoch) error) error {
	s.slowStart(ctx)
	conn, err := s.pool.Acquire(ctx)
	if err != nil {
		return &unsentError{err}
	}
	defer conn.Release()
	c := sessionOf(conn.Conn())
	if err := f(c); err != nil {
		drop(ctx, conn, err)
		return err
	}
	return still(c.epoch)
}

// slowStart lets the pool grow by one session at a time. The pool opens one for every caller
// who finds none idle, and has it wait for that one: after an outage all callers of all
// instances at once, each as dear for the server as dozens of statements, while the first
// session lies idle again. The wait is bounded, since a session may hang.
func (s *Store) slowStart(ctx context.Context) {
	const look, looks = 2 * time.Millisecond, 100
	for range looks {
		pool := s.pool.Stat()
		if pool.ConstructingConns() == 0 || pool.IdleConns() > 0 || pool.AcquiredConns() == 0 || retry.Sleep(ctx, look) != nil {
			return
		}
	}
}

// drop closes a connection over which a write was refused because its server is
// read-only: a primary that has become a standby keeps nobody from finding the new
// one, and if all of them are read-only it costs a dial for each write that fails.
func drop(ctx context.Context, conn *pgxpool.Conn, err error) {
	var refused *pgconn.PgError
	if errors.As(err, &refused) && refused.Code == "25006" { // read_only_sql_transaction
		_ = conn.Conn().Close(context.WithoutCancel(ctx)) // the pool opens another one
	}
}
