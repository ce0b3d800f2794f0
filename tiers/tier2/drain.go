package tier2

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/store"
	"likectl/tiers/internal/reactioncache"
)

// drain scans the dirty rows periodically until the context ends. Every instance runs its own scans, because an instance
// may read the cache only if it has completed a scan recently (rule R6 in doc.go).
func (s *Service) drain(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		began := time.Now()
		rows, err := s.pass(store.Passing(ctx))
		if err == nil {
			err = s.readSetRun(store.Passing(ctx))
		}
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			s.seen.Store(int64(began.Sub(s.started)))
			if s.watches {
				s.counts.Poll(ctx, s.changes, s.generation(), s.clock.Time().Add(-s.sincePass()-s.timing.drainAge))
			}
		}
		if s.hooks.Drained != nil {
			s.hooks.Drained(rows, time.Since(began), err)
		}
		timer.Reset(max(s.timing.drainEvery-time.Since(began), 0))
	}
}

// readSetRun reads the generation number that cached user sets must have. The number changes if another process deletes
// dirty rows without evicting the sets. Call readSetRun after a scan of the dirty rows, so that it detects deletions made
// during the scan.
func (s *Service) readSetRun(ctx context.Context) error {
	if s.sets == nil {
		return nil
	}
	return s.primaryBreaker.Do(ctx, func(ctx context.Context) error {
		run, err := s.setSource.SetGeneration(ctx)
		if err == nil {
			s.setRun.Store(run)
		}
		return err
	})
}

// pass updates the cache for each dirty row that is older than drainAge, and deletes the row. Younger rows are left to
// their writers. A nil error means that all older rows were handled.
func (s *Service) pass(ctx context.Context) (total int, err error) {
	if !s.cache.Up() { // no instance can update the cache now
		return 0, likes.Errorf(likes.ErrUnavailable, "the cache is down")
	}
	// Read an arbitrary counter to get the database's epoch. An instance that serves only cache hits and finds no dirty
	// rows would otherwise never notice a new epoch.
	someCell := []store.CacheKey{{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}}
	if err := s.state(ctx, someCell, make([]store.CacheValue, 1)); err != nil {
		return 0, err
	}
	for {
		var rows []store.Dirty
		err := s.primaryBreaker.Do(ctx, func(ctx context.Context) (err error) {
			rows, err = s.primary.Dirty(ctx, s.timing.drainAge, drainRows)
			return err
		})
		if err != nil {
			return total, err
		}
		total += len(rows)
		if len(rows) == 0 {
			return total, nil
		}
		clean, err := s.refresh(ctx, rows)
		if e := s.remove(ctx, clean); err == nil {
			err = e
		}
		if err != nil || len(rows) < drainRows {
			return total, err
		}
	}
}

// refresh updates the cache entries listed in the dirty rows with current values from the primary. It takes no leases.
// It returns the ids of the fully refreshed rows, and an error if any remain.
func (s *Service) refresh(ctx context.Context, rows []store.Dirty) (clean []int64, err error) {
	counters, edges := sharedcache.DirtyKeys(rows)
	keys, failed := slices.Concat(counters, edges), make(map[store.CacheKey]bool)
	b := sharedcache.Batch{Values: make([]store.CacheValue, min(len(keys), stateKeys))}
	for part := range slices.Chunk(keys, stateKeys) {
		b.Keys, b.Values = part, b.Values[:len(part)]
		if err := s.state(ctx, b.Keys, b.Values); err != nil {
			return nil, err
		}
		if s.cache.Offer(ctx, &b) {
			continue
		}
		for i, e := range b.Errs {
			if e != nil {
				failed[part[i]], err = true, e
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

// state reads the current values for cache entries from the primary.
func (s *Service) state(ctx context.Context, keys []store.CacheKey, out []store.CacheValue) error {
	err := s.primaryBreaker.Do(ctx, func(ctx context.Context) error { return s.primary.State(ctx, keys, out) })
	if err != nil {
		return err
	}
	for _, v := range out {
		s.newEpoch(v.Epoch)
	}
	return nil
}

func (s *Service) remove(ctx context.Context, ids []int64) error {
	if len(ids) == 0 {
		return nil
	}
	return s.primaryBreaker.Do(ctx, func(ctx context.Context) error { return s.primary.Clean(ctx, ids) })
}
