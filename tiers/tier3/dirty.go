package tier3

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/store"
	"likectl/tiers/internal/reactioncache"
)

// sweeper evicts cache entries after changes that bypass the log: repairs, imports and erasures. It cannot update the
// entries in place. An update needs a higher version, but versions are log offsets, which such changes do not advance.
//
// Each database grants one more lease than the log has partitions. Only the holder of that extra lease runs its sweeper,
// although two sweepers would do no harm.
type sweeper struct {
	*applier
	wake chan struct{}
	held bool
}

// dirtyRows is the number of rows per scan step. Each row lists up to a thousand edges.
const dirtyRows = 100

// grant records whether this process holds the sweeper's lease, and if so
// triggers a scan.
func (s *sweeper) grant(held bool) {
	s.mu.Lock()
	s.held = held
	s.mu.Unlock()
	if held {
		wake(s.wake)
	}
}

func (s *sweeper) holds() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held
}

// run scans the dirty rows whenever the lease is renewed, until the context ends.
func (s *sweeper) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		if !s.holds() || !s.cacheBreaker.Up() {
			continue
		}
		began, asked := time.Now(), s.now()
		passing := store.Passing(ctx)
		epoch, err := s.readEpoch(passing)
		rows := 0
		if err == nil {
			rows, err = s.pass(passing)
		}
		var run int64
		if err == nil && s.sets != nil { // read the generation last, in case another process deleted rows during the scan
			err = s.breaker.Do(passing, func(ctx context.Context) (err error) { run, err = s.setSource.SetGeneration(ctx); return err })
		}
		s.hooks.drained(s.n, rows, began, err)
		if err != nil || asked.IsZero() {
			continue
		}
		// The cache now reflects everything committed before this scan began.
		_ = s.cacheBreaker.Do(ctx, func(ctx context.Context) error { // the next scan sends another
			return s.backs.Heartbeats.Heartbeat(ctx, []store.Heartbeat{{Database: s.n, Partition: s.parts, At: asked, Epoch: epoch, SetRun: run}})
		})
	}
}

// pass evicts the cache entries of all dirty rows and deletes the rows. A nil error means that all rows were handled.
func (s *sweeper) pass(ctx context.Context) (total int, err error) {
	for {
		var rows []store.Dirty
		err := s.breaker.Do(ctx, func(ctx context.Context) (err error) {
			rows, err = s.db.Dirty(ctx, 0, dirtyRows)
			return err
		})
		if err != nil || len(rows) == 0 {
			return total, err
		}
		total += len(rows)
		clean, err := s.empty(ctx, rows)
		if len(clean) > 0 {
			if e := s.breaker.Do(ctx, func(ctx context.Context) error { return s.db.Clean(ctx, clean) }); err == nil {
				err = e
			}
		}
		if err != nil || len(rows) < dirtyRows {
			return total, err
		}
	}
}

// empty evicts the cache entries that the dirty rows list. It returns the ids of the rows whose entries were all evicted,
// and an error if any eviction failed.
func (s *sweeper) empty(ctx context.Context, rows []store.Dirty) (clean []int64, err error) {
	counters, edges := sharedcache.DirtyKeys(rows)
	failed := map[store.CacheKey]bool{}
	for _, of := range []struct {
		keys []store.CacheKey
		drop func(context.Context, []store.CacheKey, []error)
	}{{counters, s.backs.Cache.Drop}, {edges, s.backs.Recents.Drop}} {
		for keys := range slices.Chunk(of.keys, putKeys) {
			errs := make([]error, len(keys))
			sharedcache.Ask(ctx, s.cacheBreaker, errs, func(ctx context.Context) { of.drop(ctx, keys, errs) })
			for i, e := range errs {
				if e != nil {
					failed[keys[i]], err = true, e
				}
			}
		}
	}
	if _, err := s.sets.Drop(ctx, reactioncache.UsersOf(edges)); err != nil {
		return nil, err
	}
	if err := s.changes.Announce(ctx, sharedcache.AppendCounts(nil, counters)); err != nil {
		return nil, err
	}
	return sharedcache.Cleaned(rows, failed), err
}
