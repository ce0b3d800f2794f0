package sqlite

import (
	"context"
	"database/sql/driver"
	"errors"
	"os"
	"syscall"
	"time"

	"likectl/pkg/likes"
)

const (
	truncateWAL statement = "PRAGMA wal_checkpoint(TRUNCATE)"

	// A truncation blocks writes while it waits for readers. It waits only as long as the store's own reads take, and
	// pauses after a failure, so that an application's open query does not hold up likes.
	// SQLite applies such a pragma when it is prepared. The driver prepares a text with two statements each time.
	waitBriefly   statement = "PRAGMA busy_timeout = 10; SELECT 1"
	waitAsUsual   statement = "PRAGMA busy_timeout = " + busyMillis + "; SELECT 1"
	truncatePause           = 200 * time.Millisecond
)

// wal is the state of the write-ahead log. Only the holder of the write connection may use it.
type wal struct {
	file *os.File // SQLite holds no locks on this file, so closing it releases none
	// erased is true if the WAL or the database file may have old pages with erased data.
	erased  bool
	retryAt time.Time
}

func (w *wal) open(database string) (err error) {
	if w.file, err = os.Open(database + "-wal"); err != nil {
		return err
	}
	info, err := w.file.Stat()
	w.erased = err != nil || info.Size() > 0 // an earlier process has left it
	return err
}

// deleted is safe for concurrent use.
func (w *wal) deleted() bool {
	var info syscall.Stat_t
	return syscall.Fstat(int(w.file.Fd()), &info) == nil && info.Nlink == 0
}

// checkWAL fails if the WAL has been deleted, because a commit would then not outlast this process. Without OFD locks,
// a second copy of SQLite in this program can cause that; see locks_linux.go.
func (s *Store) checkWAL(op string) error {
	if !s.wal.deleted() {
		return nil
	}
	return likes.Errorf(likes.ErrUncertain, "%s: may be lost, because %s-wal was deleted while in use; stop this program cleanly and start it again; "+
		`never delete that file, and in this program open the database only with the driver "sqlite"`, op, s.path)
}

// tidyWAL tries to empty the WAL once no erasure is unfinished. On an idle server, the erased data would otherwise stay
// there until somebody asks for a receipt.
func (s *Store) tidyWAL(ctx context.Context) {
	if rest, err := s.Unfinished(ctx, 1); err == nil && len(rest) == 0 {
		_ = s.emptyWAL(ctx)
	}
}

// emptyWAL checkpoints and truncates the WAL if it may hold erased data. It returns ErrNotYet while a reader uses the WAL.
func (s *Store) emptyWAL(ctx context.Context) error {
	const op = "empty the WAL"
	// Wait for a background checkpoint before taking the writer, so that commits do not wait for it too.
	select {
	case s.checkpoints.lock <- struct{}{}:
		defer func() { <-s.checkpoints.lock }()
	case <-ctx.Done():
		return likes.Errorf(likes.ErrUnavailable, "%s: waiting for a checkpoint: %w", op, ctx.Err())
	}

	w, err := s.take(ctx, s.writer, op)
	if err != nil {
		return err
	}
	defer func() { s.writer <- w }()
	if err := s.checkFlushes(); err != nil {
		return s.refused(op, err)
	}

	if s.wal.erased && time.Now().After(s.wal.retryAt) {
		ctx := context.WithoutCancel(ctx)
		err := errors.Join(
			w.exec(ctx, waitBriefly, 1),
			w.query(ctx, truncateWAL, 1, func(v []driver.Value) { s.wal.erased = number(v[0]) != 0 }),
			w.exec(ctx, waitAsUsual, 1))
		if err != nil {
			return s.refused(op, err)
		}
		if s.wal.erased {
			s.wal.retryAt = time.Now().Add(truncatePause)
		}
	}
	if s.wal.erased {
		return likes.Errorf(likes.ErrNotYet, "an open query, a backup or a replicator such as Litestream keeps the erased rows in %s; "+
			"end it, or stop it for a moment, and ask for the receipt again", s.path)
	}
	return nil
}
