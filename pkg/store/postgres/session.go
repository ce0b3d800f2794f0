package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/likes"
)

// A history is a period in which a database's counter versions and edge timestamps only increase. A failover starts a
// new history, since it may lose commits. Copying the database to another cluster also starts one; see history.go.
//
// An epoch has the value of likectl_meta.epoch in its high bits, and the history number in its low bits. This file
// calls the history number the timeline, because it equals the Postgres timeline until the first upgrade. Each
// connection has its own epoch, because after a failover the pool briefly holds connections to both servers.
//
// Histories are compared by timeline first, because likectl_meta.epoch can go back: [Store.Rewind] raises it, and a
// failover can lose that update.

// timelineBits is the width of the timeline in an epoch.
const timelineBits = 32

// errStandby rejects a standby, which takes no writes and may lag.
var errStandby = errors.New("the server is a standby, and has not been promoted")

// errOldHistory rejects a former primary that is still running after a failover.
var errOldHistory = errors.New("the server is in an older history than another one that has responded: a replica was promoted, " +
	"and this is the primary from before, whose later writes are lost")

// errEpochRaised means that likectl_meta.epoch is lower than a value that was seen on the same timeline. Usually a slot move
// or a change of topic has just raised it, and a second attempt succeeds.
var errEpochRaised = errors.New("the database's epoch was raised meanwhile; if this repeats, the server is in an older history " +
	"than another one that has responded, such as a restored copy")

// session is a connection with its metadata.
type session struct {
	*pgx.Conn
	*link
}

// link holds the metadata determined when a connection opens.
type link struct {
	epoch  likes.Epoch // epoch of all reads and writes on this connection
	server serverRun   // only its start and its table
	// On a direct connection, local is empty, because settings last for the whole session. Behind a pooler, it holds the
	// SQL that applies the settings in each transaction. texts maps statement names to SQL.
	local string
	texts map[string]string
	path  searchPath
	// policies is true if row-level security applies to the role; see rowsecurity.go.
	policies bool
	// provisional is true if the server's start could not be recorded. Any process may raise the epoch once that is
	// possible, so the connection checks before each use.
	provisional bool
}

// linkKey is the key under which a pooled connection's CustomData holds its [link].
const linkKey = "likectl link"

func sessionOf(conn *pgx.Conn) session {
	l, _ := conn.PgConn().CustomData()[linkKey].(*link)
	return session{conn, l}
}

// timeline and metaEpoch extract the two parts of an epoch: the history number and the value of likectl_meta.epoch.
func timeline(e likes.Epoch) int64  { return int64(e) & (1<<timelineBits - 1) }
func metaEpoch(e likes.Epoch) int64 { return int64(e) >> timelineBits }

func (r record) epoch() likes.Epoch { return likes.Epoch(r.meta<<timelineBits | r.history) }

// epochRank returns a sort key that orders epochs by timeline, and then by likectl_meta.epoch. A newer epoch has a greater
// key.
func epochRank(e likes.Epoch) int64 { return timeline(e)<<(63-timelineBits) | metaEpoch(e) }

// histories tracks the newest history (the period between two failovers) that any connection has seen.
type histories struct{ newest atomic.Int64 }

// see records the epoch's history. It fails if a newer history has already been seen.
func (h *histories) see(epoch likes.Epoch) error {
	for {
		newest := h.newest.Load()
		switch {
		case epochRank(epoch) < newest:
			return cmp.Or(h.checkTimeline(epoch), errEpochRaised)
		case epochRank(epoch) == newest || h.newest.CompareAndSwap(newest, epochRank(epoch)):
			return nil
		}
	}
}

// checkTimeline returns errOldHistory if a newer timeline has been seen. It ignores increases of likectl_meta.epoch, because
// it is used for statements that read that value themselves.
func (h *histories) checkTimeline(epoch likes.Epoch) error {
	if timeline(epoch) < h.newest.Load()>>(63-timelineBits) {
		return errOldHistory
	}
	return nil
}

// lost reports whether a failover has set likectl_meta.epoch back, and returns the value seen before the failover.
// The caller must restore that value. Otherwise old cache entries would have a higher epoch than new counts, and
// would not be replaced.
func (h *histories) lost(epoch likes.Epoch) (meta int64, lost bool) {
	newest := h.newest.Load()
	meta = newest & (1<<(63-timelineBits) - 1)
	return meta, timeline(epoch) > newest>>(63-timelineBits) && metaEpoch(epoch) < meta
}

// validateConn determines a new connection's epoch, and rejects a server that must not be used, such as a former primary. It
// runs while dialing, so after a rejection the driver tries the next host.
func (s *Store) validateConn(ctx context.Context, conn *pgconn.PgConn) error {
	err := s.linkConn(ctx, conn)
	if errors.Is(err, errEpochRaised) {
		return s.linkConn(ctx, conn)
	}
	return err
}

func (s *Store) linkConn(ctx context.Context, conn *pgconn.PgConn) error {
	policies, err := s.rowSecurity.check(ctx, conn, s.path)
	if err != nil {
		return err
	}

	mayWrite := !s.replica && !s.passive
	r, err := loadHistory(ctx, conn, s.path.scope(), mayWrite)
	switch {
	case err != nil:
		return err
	case r.standby && !s.replica:
		return errStandby
	case s.hosts > 1 && !s.replica && r.readOnly:
		return errReadOnly
	}

	l := &link{epoch: r.epoch(), server: serverRun{started: r.started, table: r.table}, path: s.path, policies: policies}
	l.provisional = !r.recorded() && mayWrite
	if raised, lost := s.history.lost(l.epoch); lost && mayWrite {
		raise := fmt.Sprintf("update likectl_meta set epoch = greatest(epoch, %d)", raised)
		if _, err := conn.Exec(ctx, s.path.scope()+raise).ReadAll(); err != nil {
			return fmt.Errorf("raise the epoch to what it was before the promotion: %w", err)
		}
		return s.linkConn(ctx, conn)
	}
	if err := s.history.see(l.epoch); err != nil {
		return err
	}

	behindPooler, err := pooled(ctx, conn)
	if err != nil {
		return err
	}
	if behindPooler || s.pool.borrow != nil {
		l.local = settingsSQL(s.timeout-grace, true) + s.path.column(true) + s.writerColumn(true) + l.rowSecurityColumn(true) + ", " + sameServerSQL(r.started)
	}

	l.texts = map[string]string{checkStatement: checkSQL}
	for _, st := range statements(s.cached) {
		l.texts[st.name] = st.sql
	}
	conn.CustomData()[linkKey] = l
	return nil
}

// current reports whether a connection is usable. A connection becomes unusable once a newer epoch has been seen, for
// example after a failover. The pool then closes it.
func (s *Store) current(ctx context.Context, conn *pgx.Conn) (bool, error) {
	return s.hasNewestEpoch(ctx, sessionOf(conn)), nil
}

func (s *Store) hasNewestEpoch(ctx context.Context, on session) bool {
	if epochRank(on.epoch) < s.history.newest.Load() {
		return s.replica && s.relabel(ctx, on)
	}
	if !on.provisional {
		return true
	}
	r, err := loadHistory(ctx, on.PgConn(), s.path.scope(), true)
	return err == nil && !r.recorded()
}

// with calls f on a connection that has the newest known epoch. It fails if the store sees a newer epoch before f
// returns, for example after a failover. In that case f may have read invalid data, and its writes may be lost.
// Callers that write report this failure as ErrUncertain.
func (s *Store) with(ctx context.Context, f func(session) error) error {
	return s.withEpochCheck(ctx, f, s.history.see)
}

// withServer is like [Store.with], but tolerates an increase of likectl_meta.epoch, as in a slot move or a change of
// topic. It is for statements that read that value themselves, or do not need it.
func (s *Store) withServer(ctx context.Context, f func(session) error) error {
	return s.withEpochCheck(ctx, f, s.history.checkTimeline)
}

func (s *Store) withEpochCheck(ctx context.Context, f func(session) error, still func(likes.Epoch) error) error {
	return s.pool.use(ctx, func(c session) error {
		if err := f(c); err != nil {
			return err
		}
		return still(c.epoch)
	})
}
