// Package sqlite keeps edges and counters in one SQLite file: the store of the
// embedded server, with nothing to install.
//
// The store has one write connection and several read connections. SQLite allows only one writer at a time. With a
// single write connection, batches wait in a queue instead of retrying for the lock. In WAL mode, readers work on
// snapshots, never wait for the writer, and see every commit that was acknowledged before they began.
//
// A batch is one BEGIN IMMEDIATE transaction: all registers are read in one statement, the rules of
// [likes.Register] are applied in Go, and rows are written many per statement. New tally events are inserted,
// and their counters updated, in the same way. synchronous=FULL makes COMMIT return only after an fsync of the
// WAL, so a power failure loses nothing that was acknowledged; TestEveryCommitIsSynced counts the system calls.
// To check by hand:
//
//	strace -f -e trace=fsync,fdatasync,pwrite64 -P DIR/likes.db-wal likectl serve --data DIR
//
// Only one process may write the file: see package datadir. [Store.ReadPages] can therefore answer from memory and
// still be exact. All other reads use the file.
package sqlite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/cache/memlimit"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
)

// minReaders is the minimum number of read connections. It lets other reads proceed during a slow scan, even on
// a small machine.
const minReaders = 4

// Store is an open database.
type Store struct {
	jobRuns jobRuns
	path    string
	writer  pool
	readers pool
	// closed is closed by the first Close.
	closed chan struct{}
	once   sync.Once
	// outdated is the time of the last call of OutdateEdges, in Unix microseconds.
	outdated atomic.Int64
	// hashKey is the key with which the ids of erased users are hashed.
	hashKey store.UserHashKey
	// erasedFilter is the filter of erased users. Only the holder of the write connection may use it.
	erasedFilter erasedFilter
	// batch holds reusable buffers. Only the holder of the write connection may use it.
	batch batch
	// dirty collects the changed cache keys. Only the holder of the write connection may use it.
	dirty dirtyLog
	wal   wal
	file  openedFile
	// mark is nil without [Store.KeepMark]. Only the holder of the write connection may use it.
	mark *Mark

	checkpoints checkpointer

	memory  *memory
	foreign foreignCommits
}

var (
	_ store.Edges     = (*Store)(nil)
	_ store.Tallies   = (*Store)(nil)
	_ store.Auditor   = (*Store)(nil)
	_ store.Walker    = (*Store)(nil)
	_ store.ItemTypes = (*Store)(nil)
	_ store.Catalog   = (*Store)(nil)
	_ store.Owner     = (*Store)(nil)
	_ store.Users     = (*Store)(nil)
	_ store.Merges    = (*Store)(nil)
	_ store.DirtyLog  = (*Store)(nil)
)

// Open opens the database file, creates it with mode 0600 if it is missing, and
// brings its schema up to date. It refuses a damaged file and one that a newer
// version has written, without changing either.
func Open(ctx context.Context, path string) (*Store, error) { return open(ctx, path, false) }

// OpenCached is [Open] for a database with a cache in front of it: every transaction that may change an edge or a
// counter inserts a dirty row ([store.DirtyLog]).
func OpenCached(ctx context.Context, path string) (*Store, error) { return open(ctx, path, true) }

func open(ctx context.Context, path string, cached bool) (*Store, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, fmt.Errorf("open database %s: %w", path, err)
	}
	if _, err := SchemaUp(ctx, path); err != nil {
		return nil, err
	}
	readers := max(minReaders, runtime.GOMAXPROCS(0))
	sizes := sizesFor(memlimit.Budget(), readers)
	s := &Store{
		path:    path,
		writer:  make(pool, 1),
		readers: make(pool, readers),
		closed:  make(chan struct{}),
		dirty:   dirtyLog{cached: cached},
		memory:  newMemory(sizes),
	}
	if err := s.connect(ctx, sizes); err != nil {
		return nil, errors.Join(likes.Errorf(likes.ErrUnavailable, "open database: %w", explain(path, err)), s.drop())
	}
	return s, nil
}

// connect opens the write connection and the read connections.
func (s *Store) connect(ctx context.Context, sizes cacheSizes) error {
	w, err := dial(ctx, s.path, writerPragmas+pageCache(sizes.writerPages))
	if err != nil {
		return err
	}
	s.writer <- w
	if err := s.loadErasedFilter(ctx, w); err != nil {
		return err
	}
	for range cap(s.readers) {
		r, err := dial(ctx, s.path, readerPragmas+pageCache(sizes.readerPages))
		if err != nil {
			return err
		}
		s.readers <- r
	}
	if w.recorder.on, err = s.Recording(ctx); err != nil {
		return err
	}
	if err := errors.Join(s.wal.open(s.path), s.file.open(s.path)); err != nil {
		return err
	}
	return s.startCheckpoints(ctx)
}

// createPrivate creates the file if it is missing, with access for its owner only. SQLite gives the WAL the same
// permissions. An existing file is not even opened: closing any descriptor of a file releases all POSIX locks that
// the process holds on it, including those of SQLite.
func createPrivate(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return f.Close()
}

// Close waits for the calls in flight and closes the file; later calls get
// ErrUnavailable. Closing twice is fine.
func (s *Store) Close() error {
	var err error
	s.once.Do(func() {
		close(s.closed)
		s.checkpoints.halt()

		var errs []error
		// Close the writer last, because the last connection checkpoints the WAL.
		for _, p := range []pool{s.readers, s.writer} {
			for range cap(p) {
				c := <-p
				errs = append(errs, c.close())
			}
		}
		if s.mark != nil {
			s.mark.Close()
		}
		err = errors.Join(append(errs, s.wal.file.Close(), s.file.folder.Close(), s.checkpoints.closeFile())...)
	})
	if err != nil {
		return fmt.Errorf("close database %s: %w; what was acknowledged is safe in the file and its WAL", s.path, err)
	}
	return nil
}

// drop closes the connections left by a failed Open.
func (s *Store) drop() error {
	var errs []error
	for _, p := range []pool{s.readers, s.writer} {
		for range len(p) {
			c := <-p
			errs = append(errs, c.close())
		}
	}
	return errors.Join(errs...)
}

// Now reads this machine's clock, since an embedded store has no server to ask.
func (s *Store) Now(ctx context.Context) (time.Time, error) {
	if err := ctx.Err(); err != nil {
		return time.Time{}, likes.Errorf(likes.ErrUnavailable, "read the clock: %w", err)
	}
	return time.Now().UTC(), nil
}

// pool holds idle connections.
type pool chan *conn

// usable returns ErrUnavailable if the context has ended or the store is closed.
func (s *Store) usable(ctx context.Context, op string) error {
	if err := ctx.Err(); err != nil {
		return likes.Errorf(likes.ErrUnavailable, "%s: %w", op, err)
	}
	select {
	case <-s.closed:
		return likes.Errorf(likes.ErrUnavailable, "%s: the database is closed", op)
	default:
		return nil
	}
}

// take waits for an idle connection. Its errors are ErrUnavailable: nothing has
// been sent to the database.
func (s *Store) take(ctx context.Context, p pool, op string) (*conn, error) {
	// Check first, because select chooses randomly among ready cases.
	if err := s.usable(ctx, op); err != nil {
		return nil, err
	}
	select {
	case <-ctx.Done():
		return nil, likes.Errorf(likes.ErrUnavailable, "%s: waiting for a connection: %w", op, ctx.Err())
	case <-s.closed:
		return nil, likes.Errorf(likes.ErrUnavailable, "%s: the database is closed", op)
	case c := <-p:
		return c, nil
	}
}

// write runs fn in a write transaction. Once the transaction has begun, write ignores cancellation. Transactions are
// short, and interrupting one would only make its outcome uncertain.
func (s *Store) write(ctx context.Context, op string, fn func(context.Context, *conn) error) error {
	c, err := s.take(ctx, s.writer, op)
	if err != nil {
		return err
	}
	defer func() { s.writer <- c }()

	ctx = context.WithoutCancel(ctx)
	if err := errors.Join(s.checkFile(), s.checkFlushes()); err != nil {
		return s.refused(op, err)
	}
	if err := c.exec(ctx, begin, 1); err != nil {
		return s.refused(op, err)
	}
	committed, recording := false, c.recorder.on
	defer func() { // runs after a panic too, or the only writer would be stuck in this transaction
		if !committed {
			c.rollback(ctx)
			c.recorder.on = recording
		}
		c.written.reset()
		s.memory.advance()
	}()

	if err := s.checkForeignCommits(ctx, c); err != nil {
		return s.refused(op, err)
	}
	if err := c.recordWith(ctx, fn); err != nil {
		return s.refused(op, err)
	}
	if err := c.record(ctx, outbox.SQL, c.recorder.entries); err != nil {
		return s.refused(op, err)
	}
	markCommit, err := s.numberCommit(ctx, c)
	if err != nil {
		return s.refused(op, err)
	}

	s.memory.evict(c.written)
	if err := c.exec(ctx, commit, 1); err != nil {
		return s.failedCommit(op, err)
	}
	committed = true
	markCommit()
	s.checkpoints.committed()
	return s.checkWAL(op)
}

// read runs fn on a read connection.
func (s *Store) read(ctx context.Context, op string, fn func(*conn) error) error {
	c, err := s.take(ctx, s.readers, op)
	if err != nil {
		return err
	}
	defer func() { s.readers <- c }()
	if err := fn(c); err != nil {
		return likes.Errorf(likes.ErrUnavailable, "%s: %w", op, explain(s.path, err))
	}
	return nil
}

// snapshot runs fn on a read connection. All queries in fn see the same snapshot.
func (s *Store) snapshot(ctx context.Context, op string, fn func(*conn) error) error {
	return s.read(ctx, op, func(c *conn) error {
		if err := c.exec(uninterrupted(ctx), beginRead, 1); err != nil {
			return err
		}
		// A read transaction has nothing to commit, so always roll it back.
		defer c.rollback(context.WithoutCancel(ctx))
		return fn(c)
	})
}
