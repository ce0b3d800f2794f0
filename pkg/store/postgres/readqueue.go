package postgres

import (
	"context"
	"sync/atomic"
	"time"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/store"
)

// Many reads at once suit a disk that takes time. On a server that is short of CPU time, they only slow each other down until
// they time out. Each timeout costs a connection, whose replacement takes more CPU time, so the server never recovers.
// After a read has taken longer than strainedRead, only fewReads therefore run at once, for strainedFor.
//
// On a saturated disk a read can take a second, and the limit would only shrink the feeds' share of that disk.
const (
	strainedRead = 1500 * time.Millisecond
	strainedFor  = 10 * time.Second
	fewReads     = 4
)

// strain limits the reads of requests while the server is slow.
type strain struct {
	until atomic.Int64  // in Unix nanoseconds
	few   chan struct{} // a semaphore for fewReads
}

// acquireRead implements the read queue. It waits until one of the connections that are not reserved for commits is free.
// Readers must not wait in the pool itself: the pool serves callers in order, so commits would queue behind them.
func (s *Store) acquireRead(ctx context.Context) error {
	if err := s.ready(ctx); err != nil || store.IsPassing(ctx) {
		return err
	}
	select {
	case s.reading <- struct{}{}:
		return nil
	case <-ctx.Done():
		return &unsentError{ctx.Err()}
	}
}

// sparesAmong returns the spares for so many read connections. One is for the slow read itself, and one stays free for the
// reads that are not shared.
func sparesAmong(connections int) coalesce.Spares { return coalesce.NewSpares(connections - 2) }

// SpareReads implements [coalesce.SpareSource].
func (s *Store) SpareReads() coalesce.Spares { return s.spares }

func (s *Store) releaseRead(ctx context.Context) {
	if !store.IsPassing(ctx) {
		<-s.reading
	}
}

// readTurn is a place in the read queue, for a statement that a request waits for.
type readTurn struct {
	began    time.Time
	oneOfFew bool
}

// awaitTurn is like acquireRead, but admits only a few reads while the server is slow.
func (s *Store) awaitTurn(ctx context.Context) (readTurn, error) {
	oneOfFew := time.Now().UnixNano() < s.strain.until.Load() && !store.IsPassing(ctx)
	if oneOfFew {
		select {
		case s.strain.few <- struct{}{}:
		case <-ctx.Done():
			return readTurn{}, &unsentError{ctx.Err()}
		}
	}

	err := s.acquireRead(ctx)
	if err != nil && oneOfFew {
		<-s.strain.few
	}
	return readTurn{began: time.Now(), oneOfFew: oneOfFew}, err
}

// endTurn keeps the turn of an abandoned statement until that ends. Otherwise the next reader would take another connection,
// and in the end those of the writers.
func (s *Store) endTurn(ctx context.Context, turn readTurn, outcome error) {
	afterStatement(outcome, func() {
		if now := time.Now(); now.Sub(turn.began) > strainedRead {
			s.strain.until.Store(now.Add(strainedFor).UnixNano())
		}
		s.releaseRead(ctx)
		if turn.oneOfFew {
			<-s.strain.few
		}
	})
}
