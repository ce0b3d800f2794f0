// Package spool is a local, durable queue for operations accepted during an
// outage. They are replayed when the backend recovers.
//
// The spool may hold the only copy of an acknowledged write. [Spool.Append] therefore returns only after fsync,
// using group commit, and an entry is deleted only once it is durable elsewhere. If the process crashes between
// applying an entry and deleting it, the entry is applied twice. That is safe because the spool accepts only
// idempotent entries: operations with a fixed clock, and events with an id.
//
//	DIR/spool/lock       held by the process that uses the spool; contains its pid
//	DIR/spool/spool.db   SQLite: queued and rejected entries (plus -wal, -shm, .open)
//
// No entry is dropped silently. An entry that can never be applied moves to the rejected list, together with the
// reason, so that it does not block the queue. It is counted, logged, and shown by `likectl spool rejected`.
// Rejected entries count towards the limits. A full spool refuses new entries and keeps the old ones.
package spool

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/fileio/atomicfile"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlite"
)

// PathIn returns the path of the spool file in a data folder.
func PathIn(dataDir string) string { return filepath.Join(dataDir, "spool", "spool.db") }

const (
	// maxBatch is the maximum number of Append calls per transaction, and maxQueue is the maximum number of
	// waiting calls. A call usually has a few operations, and at most likes.MaxApply.
	maxBatch, maxQueue = 128, 1024
	flushTimeout       = 30 * time.Second

	// rowBytes is the overhead per entry: id, time, user and SQLite's header.
	// TestBytesAreThoseOfTheFile checks it.
	rowBytes = 24

	// logFullEvery is the minimum interval between log messages about a full spool. A slowly draining spool can
	// fill up many times a second.
	logFullEvery = time.Minute
)

// Config holds the limits of a Spool. Every limit is at least 1.
type Config struct {
	// MaxEntries limits queued plus rejected entries. Each spooled edge takes
	// about 150 bytes of memory, for [Spool.Latest].
	MaxEntries int
	// MaxBytes limits [Spool.Bytes]. The file never shrinks, and its write-ahead
	// log can take another 64 MiB.
	MaxBytes int64
	// Log receives messages about entries left by an earlier run, rejected entries, and a full spool.
	Log *slog.Logger
}

// Validate returns ErrInvalid if a limit is below 1 or Log is nil.
func (c Config) Validate() error {
	switch {
	case c.MaxEntries < 1:
		return likes.Errorf(likes.ErrInvalid, "max entries is %d, want at least 1", c.MaxEntries)
	case c.MaxBytes < 1:
		return likes.Errorf(likes.ErrInvalid, "max bytes is %d, want at least 1", c.MaxBytes)
	case c.Log == nil:
		return likes.Errorf(likes.ErrInvalid, "the spool has no log")
	default:
		return nil
	}
}

// Spool is an open spool. It is safe for concurrent use.
type Spool struct {
	cfg  Config
	path string
	db   *sql.DB
	// mark notices a lost WAL. markMu is held for each transaction.
	mark   *sqlite.Mark
	markMu sync.Mutex
	lock   io.Closer
	group  *batch.Batcher[request, error]
	// draining is a semaphore that serializes Drain.
	draining chan struct{}
	// after is a position in the queue: the next Drain reads the entries with greater ids. The draining semaphore
	// guards it.
	after int64
	// replay logs the failures of Drain. The draining semaphore guards it.
	replay lifecycle.Job
	// writing is held during a transaction and the update of state that follows it. The file and the in-memory
	// state thus change in the same order.
	writing sync.Mutex
	state   state
	// loggedFull is when a full spool was last logged. The writing mutex guards it.
	loggedFull time.Time
	// failed is the time of the last append if it failed, and otherwise nil.
	failed     atomic.Pointer[time.Time]
	dictionary atomic.Pointer[ids.Resolver]
}

// request is one call of Append.
type request struct {
	at   time.Time
	ms   []likes.Mutation
	data [][]byte
}

// Open opens the spool at path, and creates the file and its folder if needed. It locks the folder, and returns a
// [*datadir.LockedError] if another process holds the lock. Corrupt entries move to the rejected list. If the file
// itself is corrupt or was written by a newer version, Open fails and leaves it unchanged.
func Open(ctx context.Context, path string, cfg Config) (*Spool, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, fmt.Errorf("open spool %s: %w", path, err)
	}
	made, err := makeFolder(filepath.Dir(path))
	if err != nil {
		return nil, likes.Errorf(likes.ErrUnavailable, "create the spool's folder: %w", err)
	}
	s := &Spool{cfg: cfg, path: path, draining: make(chan struct{}, 1)}
	s.replay = lifecycle.Job{Name: "spool", Warning: "spooled operations were not applied; they stay in the spool", Log: cfg.Log}
	s.draining <- struct{}{}
	if s.lock, err = datadir.Lock(filepath.Dir(path)); err != nil {
		return nil, err
	}
	if err := s.open(ctx, made); err != nil {
		return nil, errors.Join(fmt.Errorf("open spool: %w", err), s.drop())
	}
	if s.Len() > 0 || s.Aside() > 0 {
		cfg.Log.Info("the spool has operations from an earlier run; waiting ones will be applied as soon as possible",
			"operations", s.Len(), "oldest", s.Oldest().Round(time.Second), "moved_aside", s.Aside(), "spool", path)
	}
	return s, nil
}

func (s *Spool) open(ctx context.Context, made []string) (err error) {
	if err := sqlite.CheckWhole(ctx, s.path); err != nil {
		return err
	}
	if s.db, err = sqlite.OpenFile(ctx, s.path); err != nil {
		return err
	}
	if s.mark, err = sqlite.OpenMark(ctx, s.path); err != nil {
		return err
	}
	if err := s.write(ctx, "create its tables", func(tx *sql.Tx) error { return createTables(ctx, tx, s.path) }); err != nil {
		return err
	}
	if err := s.load(ctx); err != nil {
		return err
	}
	// Without syncing the folders, a power failure could lose the whole file.
	for _, folder := range made {
		if err := atomicfile.SyncFolder(folder); err != nil {
			return likes.Errorf(likes.ErrUnavailable, "sync its folder: %w", err)
		}
	}
	s.group, err = batch.Start(batch.Config{Lanes: 1, MaxBatch: maxBatch, MaxQueue: maxQueue, FlushTimeout: flushTimeout}, s.flush)
	return err
}

// Close waits for running Append calls, closes the file and releases the lock. Later operations fail with
// ErrUnavailable.
func (s *Spool) Close(ctx context.Context) error {
	return errors.Join(s.group.Close(ctx), s.drop())
}

func (s *Spool) drop() error {
	var err error
	if s.db != nil {
		err = s.db.Close()
	}
	if s.mark != nil {
		s.mark.Close()
	}
	if e := s.lock.Close(); !errors.Is(e, os.ErrClosed) {
		err = errors.Join(err, e)
	}
	if err != nil {
		return fmt.Errorf("close spool %s: %w; what was acknowledged is safe in the file and its WAL", s.path, err)
	}
	return nil
}

// Append queues between 1 and likes.MaxApply mutations, atomically and durably. Each mutation must have a fixed
// timestamp, or be an event with an id. The user id of an event is not stored.
//
// After ErrInvalid, ErrOverloaded (the spool is full) or ErrUnavailable, nothing was stored. After ErrUncertain, it
// is safe to append the mutations again.
func (s *Spool) Append(ctx context.Context, ms []likes.Mutation) error {
	return s.append(ctx, ms, ids.Known{}, false)
}

func (s *Spool) append(ctx context.Context, ms []likes.Mutation, known ids.Known, keepUsers bool) error {
	if err := likes.CheckApply(len(ms)); err != nil {
		return err
	}
	r := request{at: time.Now(), ms: slices.Clone(ms), data: make([][]byte, len(ms))}
	for i := range r.ms {
		if err := check(r.ms[i]); err != nil {
			return likes.Errorf(likes.ErrInvalid, "spool mutation %d: %w", i, err)
		}
		if r.ms[i].Op == likes.Add && !keepUsers {
			r.ms[i].Edge.User = 0
		}
		e := r.ms[i].Edge
		r.data[i] = texts{known[ids.Users][int64(e.User)], known[ids.Items][int64(e.Item.ID)]}.wrap(encode(r.ms[i]))
	}
	if err := ctx.Err(); err != nil {
		return likes.Errorf(likes.ErrUnavailable, "spool: nothing was kept: %w", err)
	}
	var out [1]batch.Answer[error]
	s.group.Do(ctx, []request{r}, []int{0}, out[:])
	return errors.Join(out[0].Err, out[0].Res) // at most one is set
}

// AppendWithUsers is like Append, but also stores the user id of each event. Events of erased users can then be
// dropped when the spool is drained.
func (s *Spool) AppendWithUsers(ctx context.Context, ms []likes.Mutation) error {
	return s.append(ctx, ms, ids.Known{}, true)
}

// check returns ErrInvalid unless m is safe to apply late and more than once.
func check(m likes.Mutation) error {
	if err := m.Validate(); err != nil || m.Op == likes.Add {
		return err
	}
	switch {
	case m.Fixed == 0:
		return likes.Errorf(likes.ErrInvalid, "the %v has no fixed clock: applied later it would undo what came after it", m.Op)
	case m.After >= m.Fixed:
		return likes.Errorf(likes.ErrInvalid, "the clock %d is not later than %d, which the client has seen", m.Fixed, m.After)
	default:
		return nil
	}
}

// flush stores a batch of Append calls in one transaction. A call that would exceed the spool's limits gets
// ErrOverloaded.
func (s *Spool) flush(ctx context.Context, _ int, rs []request, out []error) error {
	s.writing.Lock()
	defer s.writing.Unlock()

	room := s.state.room(s.cfg)
	fits := rs[:0:0]
	for i, r := range rs {
		if !room.take(r) {
			out[i] = likes.Errorf(likes.ErrOverloaded, "the spool %s is full: it has %s, and its limits are %d operations and %d bytes; nothing was kept; it drains by itself when "+
				"the database is back", s.path, s.state.describe(), s.cfg.MaxEntries, s.cfg.MaxBytes)
			s.logFull()
			continue
		}
		fits = append(fits, r)
	}
	if len(fits) == 0 {
		return nil
	}

	first := s.state.nextID()
	err := s.write(ctx, "spool", func(tx *sql.Tx) error { return insertAll(ctx, tx, first, fits) })
	if err == nil {
		s.failed.Store(nil)
		s.state.append(first, fits)
		return nil
	}

	s.failed.Store(new(time.Now()))
	for i := range rs {
		if out[i] == nil {
			out[i] = err
		}
	}
	return nil
}

// logFull logs that the spool is full, unless it did so recently. The caller holds s.writing.
func (s *Spool) logFull() {
	if time.Since(s.loggedFull) < logFullEvery {
		return
	}
	s.loggedFull = time.Now()
	s.cfg.Log.Error("the spool is full: new operations are refused, spooled ones are kept; restore the backend that /readyz reports as down; "+
		"likectl spool status shows what uses the space", "max_entries", s.cfg.MaxEntries, "max_bytes", s.cfg.MaxBytes, "spool", s.path)
}

// write runs fn in a transaction. It ignores cancellation, which would make the
// outcome uncertain.
func (s *Spool) write(ctx context.Context, op string, fn func(*sql.Tx) error) error {
	s.markMu.Lock()
	defer s.markMu.Unlock()

	ctx = context.WithoutCancel(ctx)
	tx, err := s.db.BeginTx(ctx, nil)
	if err != nil {
		return likes.Errorf(likes.ErrUnavailable, "%s: nothing was kept: %w", op, sqlite.Explain(s.path, err))
	}
	var changes int64
	if err = fn(tx); err == nil {
		changes, err = s.numberCommit(ctx, tx)
	}
	if err != nil {
		_ = tx.Rollback() // fails only if the transaction has already ended
		return likes.Errorf(likes.ErrUnavailable, "%s: nothing was kept: %w", op, sqlite.Explain(s.path, err))
	}
	if err := tx.Commit(); err != nil {
		if sqlite.MayHaveCommitted(err) {
			return likes.Errorf(likes.ErrUncertain, "%s: it may have been kept, retrying is safe: %w", op, sqlite.Explain(s.path, err))
		}
		return likes.Errorf(likes.ErrUnavailable, "%s: nothing was kept: %w", op, sqlite.Explain(s.path, err))
	}
	s.mark.Committed(changes)
	return nil
}

// numberCommit numbers a transaction for the mark, and returns the argument of [sqlite.Mark.Committed].
func (s *Spool) numberCommit(ctx context.Context, tx *sql.Tx) (changes int64, err error) {
	if err := tx.QueryRowContext(ctx, sqlite.TotalChanges).Scan(&changes); err != nil {
		return 0, err
	}
	if numbering := s.mark.Numbering(changes); numbering != "" {
		_, err = tx.ExecContext(ctx, numbering)
	}
	return changes, err
}
