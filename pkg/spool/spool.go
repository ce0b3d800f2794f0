// Package spool keeps operations that were acknowledged while no database could
// take them: a queue in one SQLite file on this machine, from which they are
// replayed once a database is back.
//
// What is in it is acknowledged and may be nowhere else, so it is written like
// the database itself: [Spool.Append] returns after the fsync of its transaction,
// which concurrent Appends share, and an entry is removed only after whoever
// applies it has said that it is durable there. A crash in between applies it
// again. That is harmless because of what is let in: only operations with a fixed
// clock (of which the newest wins, in whatever order and however often they come)
// and events with an id (which count once).
//
//	DIR/spool/lock       held while a process uses the spool; names its pid
//	DIR/spool/spool.db   the queue, and what was moved aside (and -wal, -shm)
//
// Nothing that was acknowledged is dropped in silence. An entry that can never be
// applied (its item is gone, its bytes are damaged) must not hold up those behind
// it: it is moved aside with the reason, counted, logged, and listed by `likectl
// spool rejected`. Both kinds count towards the bounds, so a spool that is full
// refuses what is new and keeps what it has.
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

	"likectl/pkg/batch"
	"likectl/pkg/datadir"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlite"
)

// PathIn returns the path of the spool of a data folder.
func PathIn(dataDir string) string { return filepath.Join(dataDir, "spool", "spool.db") }

const (
	// Calls of Append in one transaction, and those that may wait for theirs. A
	// call has a few operations, and at most likes.MaxApply.
	maxBatch, maxQueue = 128, 1024
	flushTimeout       = 30 * time.Second

	// rowBytes is what an entry takes beside its encoded bytes: the id, the time,
	// the user, and SQLite's header. TestBytesAreThoseOfTheFile compares.
	rowBytes = 24

	// sayFullEvery is the least time between two lines about a full spool. It goes by
	// time because one that drains slowly has room, and none, many times a second.
	sayFullEvery = time.Minute
)

// Config bounds a Spool. Every limit is at least 1.
type Config struct {
	// MaxEntries is the most entries, those moved aside included. An edge in the
	// spool costs some 150 bytes of memory, for [Spool.Latest].
	MaxEntries int
	// MaxBytes is the most bytes of entries, as [Spool.Bytes] counts them. The
	// file never shrinks, and beside it the write-ahead log can take 64 MiB.
	MaxBytes int64
	// Log is told what an earlier run has left, what was moved aside, and that the spool is full.
	Log *slog.Logger
}

// Validate returns ErrInvalid that names the first limit below 1.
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
	cfg   Config
	path  string
	db    *sql.DB
	lock  io.Closer
	group *batch.Batcher[request, error]
	// draining holds a token while nobody drains.
	draining chan struct{}
	// after is the entry behind which the next Drain begins; of who holds the token.
	after int64
	// writing is held through a transaction and the change of state that belongs
	// to it, so that the two have one order.
	writing sync.Mutex
	state   state
	// saidFull is when a refusal was last logged; of who holds writing.
	saidFull time.Time
	// failed is when the last append could not be written; nil if it could.
	failed atomic.Pointer[time.Time]
}

// request is one call of Append.
type request struct {
	at   time.Time
	ms   []likes.Mutation
	data [][]byte
}

// Open opens the spool at a path, and creates file and folder if they are
// missing. It takes the folder's lock: the error is a [*datadir.LockedError]
// while another process has it. Damaged entries are moved aside; a damaged file,
// and one that a newer version has written, are refused and left as they are.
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
	if s.db, err = sqlite.OpenFile(ctx, s.path); err != nil {
		return err
	}
	if err := s.write(ctx, "create its tables", func(tx *sql.Tx) error { return createTables(ctx, tx, s.path) }); err != nil {
		return err
	}
	if err := s.load(ctx); err != nil {
		return err
	}
	// Without these a power failure could take back the file with all its entries.
	for _, folder := range made {
		if err := syncFolder(folder); err != nil {
			return likes.Errorf(likes.ErrUnavailable, "sync its folder: %w", err)
		}
	}
	s.group, err = batch.Start(batch.Config{Lanes: 1, MaxBatch: maxBatch, MaxQueue: maxQueue, FlushTimeout: flushTimeout}, s.flush)
	return err
}

// Close waits for the Appends in flight, and closes the file and its lock. Later
// calls get ErrUnavailable.
func (s *Spool) Close(ctx context.Context) error {
	return errors.Join(s.group.Close(ctx), s.drop())
}

func (s *Spool) drop() error {
	var err error
	if s.db != nil {
		err = s.db.Close()
	}
	if e := s.lock.Close(); !errors.Is(e, os.ErrClosed) {
		err = errors.Join(err, e)
	}
	if err != nil {
		return fmt.Errorf("close spool %s: %w; what was acknowledged is safe in the file and its WAL", s.path, err)
	}
	return nil
}

// Append adds the operations at the end of the queue, all or none. When it
// returns nil they are durable. It takes replays and events that have an id, 1 to
// likes.MaxApply; who caused an event is not kept. The error is ErrInvalid,
// ErrOverloaded (a bound is reached) or ErrUnavailable if nothing was kept,
// and ErrUncertain if they may have been: appending them again is safe.
func (s *Spool) Append(ctx context.Context, ms []likes.Mutation) error {
	if err := likes.CheckApply(len(ms)); err != nil {
		return err
	}
	r := request{at: time.Now(), ms: slices.Clone(ms), data: make([][]byte, len(ms))}
	for i := range r.ms {
		if err := check(r.ms[i]); err != nil {
			return likes.Errorf(likes.ErrInvalid, "spool mutation %d: %w", i, err)
		}
		if r.ms[i].Op == likes.Add {
			r.ms[i].Edge.User = 0
		}
		r.data[i] = encode(r.ms[i])
	}
	if err := ctx.Err(); err != nil {
		return likes.Errorf(likes.ErrUnavailable, "spool: nothing was kept: %w", err)
	}
	var out [1]batch.Answer[error]
	s.group.Do(ctx, []request{r}, []int{0}, out[:])
	return errors.Join(out[0].Err, out[0].Res) // one of them at most
}

// check returns ErrInvalid for what cannot be applied later, or twice.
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

// flush writes requests in one transaction; those over the bounds it refuses.
func (s *Spool) flush(ctx context.Context, _ int, rs []request, out []error) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	room, fits := s.state.room(s.cfg), rs[:0:0]
	for i, r := range rs {
		if !room.take(r) {
			out[i] = likes.Errorf(likes.ErrOverloaded, "the spool %s is full: it has %s, and its limits are %d operations and %d bytes; nothing was kept; it drains by itself when "+
				"the database is back", s.path, s.state.describe(), s.cfg.MaxEntries, s.cfg.MaxBytes)
			s.sayFull()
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

// sayFull logs a refusal unless one was logged lately. The lock writing is held.
func (s *Spool) sayFull() {
	if time.Since(s.saidFull) < sayFullEvery {
		return
	}
	s.saidFull = time.Now()
	s.cfg.Log.Error("the spool is full: new operations are refused, spooled ones are kept; restore the backend that /readyz reports as down; "+
		"likectl spool status shows what uses the space", "max_entries", s.cfg.MaxEntries, "max_bytes", s.cfg.MaxBytes, "spool", s.path)
}

// write runs fn in a transaction. Once it has begun, the end of ctx no longer
// stops it: half of an answer would turn a known outcome into an uncertain one.
func (s *Spool) write(ctx context.Context, op string, fn func(*sql.Tx) error) error {
	ctx = context.WithoutCancel(ctx)
	tx, err := s.db.BeginTx(ctx, nil)
	if err != nil {
		return likes.Errorf(likes.ErrUnavailable, "%s: nothing was kept: %w", op, sqlite.Explain(s.path, err))
	}
	if err := fn(tx); err != nil {
		_ = tx.Rollback() // its only error says that there is no transaction any more
		return likes.Errorf(likes.ErrUnavailable, "%s: nothing was kept: %w", op, sqlite.Explain(s.path, err))
	}
	if err := tx.Commit(); err != nil {
		if sqlite.MayHaveCommitted(err) {
			return likes.Errorf(likes.ErrUncertain, "%s: it may have been kept, retrying is safe: %w", op, sqlite.Explain(s.path, err))
		}
		return likes.Errorf(likes.ErrUnavailable, "%s: nothing was kept: %w", op, sqlite.Explain(s.path, err))
	}
	return nil
}
