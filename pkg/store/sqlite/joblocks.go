package sqlite

import (
	"context"
	"database/sql/driver"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

var (
	_ store.JobLocks = (*Store)(nil)
	_ store.Sampler  = (*Store)(nil)
)

// jobRuns holds the time at which each periodic job last ran. The times are kept in memory, since no other process has
// the file open. A restart loses them, so each job may then run once before it is due.
type jobRuns struct {
	mu    sync.Mutex
	taken map[string]time.Time
}

// LockRound implements [store.JobLocks].
func (s *Store) LockRound(_ context.Context, name string, every time.Duration) (bool, error) {
	s.jobRuns.mu.Lock()
	defer s.jobRuns.mu.Unlock()
	now := time.Now()
	if last, ok := s.jobRuns.taken[name]; ok && now.Sub(last) < every {
		return false, nil
	}
	if s.jobRuns.taken == nil {
		s.jobRuns.taken = make(map[string]time.Time)
	}
	s.jobRuns.taken[name] = now
	return true, nil
}

// sampleCounters picks random rows of one kind of counter, such as likes. It scans all rows of that kind, which takes a
// few tenths of a second per million.
const sampleCounters statement = `SELECT counter, item_type, item_id FROM counters WHERE counter = ? ORDER BY random() LIMIT ?`

// Sample implements [store.Sampler].
func (s *Store) Sample(ctx context.Context, n int) (keys []store.Key, err error) {
	err = s.read(ctx, "pick counters", func(r *conn) error {
		keys = keys[:0]
		for _, c := range likes.PossibleSetCounters() {
			if len(keys) >= n {
				return nil
			}
			r.bind(int64(c))
			r.bind(int64(n - len(keys)))
			if err := r.query(ctx, sampleCounters, 1, func(v []driver.Value) { keys = append(keys, keyOf(v)) }); err != nil {
				return err
			}
		}
		return nil
	})
	return keys, err
}
