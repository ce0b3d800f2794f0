package tier4

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
)

// repairBatch is the number of counters that are recounted together, and corrected in one transaction.
const repairBatch = 500

// Repair implements [store.Auditor].
func (s *Store) Repair(ctx context.Context, k store.Key) (store.Drift, error) {
	if err := store.CheckAudit(k); err != nil {
		return store.Drift{}, err
	}
	if err := s.Of(k.Item).outdateEdges(ctx); err != nil {
		return store.Drift{}, err
	}
	return s.repairOne(ctx, k)
}

// repairOne repairs a counter, even a busy one, and reports the repair to the change feed.
func (s *Store) repairOne(ctx context.Context, k store.Key) (store.Drift, error) {
	l := s.Of(k.Item)
	d, err := l.repair(ctx, s.log, k)
	if db := l.cfg.Edits; db != nil && err == nil {
		err = outbox.RecordRepair(ctx, db, k)
	}
	return d, err
}

// RepairAll implements [store.BatchRepairer].
func (s *Store) RepairAll(ctx context.Context, keys []store.Key) error {
	keys = slices.Compact(slices.SortedFunc(slices.Values(keys), store.Key.Compare))
	for _, k := range keys {
		s.Of(k.Item).doubtEdges()
	}
	if err := s.outdateDoubted(ctx, outdateEvery); err != nil {
		return err
	}

	return s.each(len(keys), func(i int) likes.Item { return keys[i].Item }, func(l *Ledger, at []int) error {
		for batch := range slices.Chunk(pick(keys, at), repairBatch) {
			left, err := l.repairQuiet(ctx, batch)
			if err != nil {
				return err
			}
			for _, k := range left {
				if _, err := s.repairOne(ctx, k); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// repairQuiet repairs the counters that do not change during their recount, and returns the others.
func (l *Ledger) repairQuiet(ctx context.Context, keys []store.Key) (left []store.Key, _ error) {
	if l.cfg.Recounts == nil {
		return keys, nil
	}
	all, err := l.recount(ctx, keys)
	if err != nil {
		return nil, err
	}
	_, left, err = l.correct(ctx, all)
	return left, err
}

// correct stores the results of recounts. It returns the counters that it has changed, and those that need another recount.
func (l *Ledger) correct(ctx context.Context, results []recounted) (corrected, unverified []store.Key, err error) {
	var corrections []store.Correction
	for _, c := range results {
		if c.drifted() {
			corrections = append(corrections, store.Correction{Key: c.Key, By: c.Edges - c.Stored, Epoch: c.epoch, Generation: store.Generation(c.version)})
		}
	}
	if len(corrections) > 0 {
		corrected, err = l.cfg.Recounts.CorrectCounts(ctx, corrections)
	}

	for _, c := range results {
		refused := c.drifted() && !slices.Contains(corrected, c.Key)
		if refused || !c.stable {
			unverified = append(unverified, c.Key)
		}
	}
	return corrected, unverified, err
}

// FinishRepairs implements [store.BatchRepairer].
func (s *Store) FinishRepairs(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tidyTimeout) // an interrupted command keeps its repairs
	defer cancel()
	return s.outdateDoubted(ctx, 0)
}

// outdateEvery limits how often a run of repairs invalidates every instance's cached edges.
const outdateEvery = time.Minute

// cachedEdges says whether the caches may hold edges that have changed without the log. A wrong count suggests that.
type cachedEdges struct {
	mu         sync.Mutex
	doubted    bool
	outdatedAt time.Time
}

// doubtEdges records that the database's cached edges must be invalidated.
func (l *Ledger) doubtEdges() {
	l.cached.mu.Lock()
	defer l.cached.mu.Unlock()
	l.cached.doubted = true
}

// outdateDoubted invalidates the cached edges of each doubted database, unless that was done within the given time.
func (s *Store) outdateDoubted(ctx context.Context, within time.Duration) (err error) {
	for _, l := range s.ledgers {
		err = errors.Join(err, l.outdateDoubted(ctx, within))
	}
	return err
}

func (l *Ledger) outdateDoubted(ctx context.Context, within time.Duration) error {
	l.cached.mu.Lock()
	defer l.cached.mu.Unlock()
	if !l.cached.doubted || time.Since(l.cached.outdatedAt) < within {
		return nil
	}
	if err := l.outdateEdges(ctx); err != nil {
		return err
	}
	l.cached.doubted = false
	l.cached.outdatedAt = time.Now()
	return nil
}

// CheckedAll records that a scan which began at the given time has verified or repaired all counters. That completes an
// earlier recount for which the log lacked records.
func (s *Store) CheckedAll(ctx context.Context, began time.Time) error {
	for _, l := range s.ledgers {
		db := l.cfg.Recounts
		if db == nil {
			continue
		}
		err := store.EditRecount(ctx, db, l.cfg.Topic, func(state *store.Recount) {
			if began.After(state.Since) {
				state.Incomplete = false
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}
