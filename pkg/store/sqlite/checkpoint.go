package sqlite

import (
	"context"
	"database/sql/driver"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"modernc.org/sqlite"

	"likectl/pkg/base/retry"
)

const (
	passiveCheckpoint statement = "PRAGMA wal_checkpoint(PASSIVE)"
	// checkpointDelay is the time from a commit to the checkpoint that covers it.
	checkpointDelay = time.Second
)

// checkpointer copies the WAL into the database file in the background, so that no commit has to wait for many page writes.
//
// The writer still checkpoints a full WAL, because only it can finish and restart a WAL that keeps growing. By then, little is
// left to copy.
type checkpointer struct {
	// due signals a commit since the last checkpoint began.
	due chan struct{}
	// lock is held during a checkpoint, and while the WAL is emptied. SQLite would refuse the second of two at once.
	lock chan struct{}
	// file is the database file, for flushing it. It is nil without OFD locks, because closing it would then release
	// the locks of all connections in this process.
	file *os.File
	// flushErr is set once a flush has failed.
	flushErr atomic.Pointer[error]

	stop    context.CancelFunc
	running sync.WaitGroup
}

// startCheckpoints starts the background checkpoints, which run until Close.
func (s *Store) startCheckpoints(ctx context.Context) (err error) {
	c := &s.checkpoints
	c.due = make(chan struct{}, 1)
	c.lock = make(chan struct{}, 1)
	if sqlite.OFDLockingEnabled() {
		c.file, err = os.Open(s.path)
		if err != nil {
			return err
		}
	}

	ctx, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	c.running.Go(func() {
		for c.await(ctx) {
			s.checkpoint(ctx)
		}
	})
	return nil
}

// committed schedules a checkpoint.
func (c *checkpointer) committed() {
	select {
	case c.due <- struct{}{}:
	default:
	}
}

// await waits until the next checkpoint is due, and reports whether the store is still open.
func (c *checkpointer) await(ctx context.Context) bool {
	select {
	case <-c.due:
		return retry.Sleep(ctx, checkpointDelay) == nil
	case <-ctx.Done():
		return false
	}
}

// checkpoint copies the pages that no reader needs from the WAL, and flushes the database file. If copying fails, for
// example on a full disk, the pages stay in the WAL and the commits report any lasting fault.
func (s *Store) checkpoint(ctx context.Context) {
	c := &s.checkpoints
	if s.checkFile() != nil {
		return // an emptied file would look whole again
	}

	err := s.read(ctx, "checkpoint the WAL", func(r *conn) error {
		c.lock <- struct{}{}
		defer func() { <-c.lock }()
		return r.query(uninterrupted(ctx), passiveCheckpoint, 1, func([]driver.Value) {})
	})
	if err != nil || c.file == nil {
		return
	}

	// SQLite flushes the file only if no commit has arrived meanwhile. Otherwise it leaves that to the writer.
	if err := c.file.Sync(); err != nil {
		c.flushErr.Store(&err)
	}
}

// checkFlushes fails once a flush of the database file has failed. The kernel may have dropped the copied pages, and a
// commit could restart the WAL, which has their only other copy. The next start copies the whole WAL again.
func (s *Store) checkFlushes() error {
	err := s.checkpoints.flushErr.Load()
	if err == nil {
		return nil
	}
	return fmt.Errorf("the disk that holds %s has failed a flush: what was acknowledged is in its WAL; "+
		"see the kernel's log (dmesg), check the disk, and start this program again (%w)", s.path, *err)
}

// halt waits for a running checkpoint, and starts no further one.
func (c *checkpointer) halt() {
	c.stop()
	c.running.Wait()
}

func (c *checkpointer) closeFile() error {
	if c.file == nil {
		return nil
	}
	return c.file.Close()
}
