package sqlite

import (
	"context"
	"sync/atomic"
	"time"
)

// foreignDelay is the longest time for which the memory can lack a commit of another program, such as the sqlite3 shell.
const foreignDelay = 250 * time.Millisecond

// foreignCommits detects the commits of other programs. Only they change data_version on the write connection.
type foreignCommits struct {
	dataVersion int64 // only the holder of the write connection may use it
	checkedAt   atomic.Pointer[time.Time]
}

// checkForeignCommits empties the memory if another program has committed since the last check.
func (s *Store) checkForeignCommits(ctx context.Context, w *conn) error {
	now := time.Now()
	version, err := w.int(ctx, "PRAGMA data_version")
	if err != nil {
		return err
	}
	if version != s.foreign.dataVersion {
		s.foreign.dataVersion = version
		s.memory.evict(writeSet{all: true})
		s.memory.advance()
	}
	s.foreign.checkedAt.Store(&now)
	return nil
}

// trustMemory reports whether the memory was checked recently enough. Every write checks it, and on an idle store this
// call does. It never waits for the write connection, so during a long transaction readers use the file.
func (s *Store) trustMemory(ctx context.Context) bool {
	checked := s.foreign.checkedAt.Load()
	if checked != nil && time.Since(*checked) < foreignDelay {
		return true
	}
	select {
	case w := <-s.writer:
		defer func() { s.writer <- w }()
		return s.checkForeignCommits(context.WithoutCancel(ctx), w) == nil
	default:
		return false
	}
}
