package tier2

import (
	"context"
	"time"

	"likectl/pkg/base/killpoint"
	"likectl/pkg/likes"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
)

// committer is the store that package writepath commits to. It updates the cache after each commit.
type committer struct{ s *Service }

var _ writepath.Store = committer{}

// Commit implements [writepath.Store]. It commits, and starts to update the cache. If the instance has a
// spool, Commit first raises the timestamps of new writes to an upper bound of the true time; spooled.go explains why.
//
// If the cache is down, the transaction's dirty row remains, and a later scan of the dirty rows updates the cache.
func (c committer) Commit(ctx context.Context, tx store.Commit, out []store.Written) error {
	s := c.s
	if tx.Replay {
		return s.commitReplay(ctx, tx, out)
	}

	arrived := time.Now()
	if s.spool != nil {
		// Wait for earlier commits with an unknown outcome. Apply has checked for them too, but a commit may have failed
		// while these writes were queued.
		if err := s.uncertainCommits.outwait(ctx, len(tx.Writes), func(i int) likes.Edge { return tx.Writes[i].Edge }); err != nil {
			return err
		}
		if !s.primaryBreaker.Up() || s.justTimedOut() {
			return s.spoolWrites(ctx, tx.Writes, out, arrived, time.Time{})
		}
		if err := s.raise(ctx, tx.Writes, arrived); err != nil {
			return s.spoolAfter(ctx, err, tx.Writes, out, arrived, time.Time{})
		}
	}

	began := time.Now()
	asOf := s.clock.Time()
	var row int64
	tx.Dirty = &row
	killpoint.Here("before commit")
	until, err := s.commit(ctx, func(ctx context.Context) error { return s.primary.Commit(ctx, tx, out) })
	if err != nil {
		if spoolable(err) && time.Since(began) >= afterTimeout {
			s.timedOut.Store(new(time.Now()))
		}
		return s.spoolAfter(ctx, err, tx.Writes, out, arrived, until)
	}

	killpoint.Here("before puts")
	written := make([]store.Write, 0, len(out))
	for i := range tx.Writes {
		if out[i].Superseded { // the caches get the edge's real state
			tx.Writes[i] = tx.Writes[i].Repeating(likes.Register{Liked: out[i].Was})
		}
		if !out[i].Erased { // no key may name an erased user, not even a lease
			written = append(written, tx.Writes[i])
		}
	}
	s.startUpdate(ctx, row, s.keepWritten(tx.Writes, out, began), asOf, written)
	return nil
}

// afterTimeout is how long writes go straight to the spool after a commit has failed that took at least as long.
const afterTimeout = time.Second

// justTimedOut reports whether a slow commit has just failed, as on a locked table. The writes that have waited behind it have
// no time for another such attempt. The circuit breaker stays closed, because its probes succeed.
func (s *Service) justTimedOut() bool {
	at := s.timedOut.Load()
	return at != nil && time.Since(*at) < afterTimeout
}

// keepWritten stores the new values in the in-process cache, and returns the counts for Redis.
func (s *Service) keepWritten(writes []store.Write, out []store.Written, began time.Time) *sharedcache.Batch {
	var epoch likes.Epoch // the transaction's epoch; an unwritten counter has none
	for i := range out {
		epoch = max(epoch, out[i].Version.Epoch)
	}
	s.newEpoch(epoch)
	b := &sharedcache.Batch{Keys: make([]store.CacheKey, 0, len(writes)), Values: make([]store.CacheValue, 0, len(writes))}
	for i := range writes {
		e := writes[i].Edge
		if out[i].Erased {
			s.edges.Drop(e)
			continue
		}
		n := store.CacheValue{Epoch: epoch, Version: out[i].Version.N, N: out[i].Count}
		if last := len(b.Keys) - 1; last < 0 || store.KeyOf(b.Keys[last]) != store.KeyOf(e) {
			b.Add(store.CacheKeyOf(store.KeyOf(e)), n)
			s.counts.Truth(store.KeyOf(e), count{CacheValue: n, AsOf: began.UnixMicro()}, began)
		}
		state := edge{CacheValue: store.CacheValue{Epoch: epoch, Version: int64(out[i].Clock), N: liked(writes[i].Liked)}, own: true}
		if writes[i].Liked && (!out[i].Was || writes[i].Restarted) {
			state.since = writes[i].LikedAt.UnixMicro()
		}
		s.edges.Truth(e, state, began)
	}
	return b
}

func liked(yes bool) int64 {
	if yes {
		return 1
	}
	return 0
}

// commit runs a transaction on the primary. It returns the transaction's deadline. If the outcome is uncertain, the
// transaction may still start until that deadline, but not later.
func (s *Service) commit(ctx context.Context, tx func(context.Context) error) (until time.Time, err error) {
	until, limited := ctx.Deadline()
	if limited && s.spool != nil {
		until = until.Add(-min(s.timing.spoolReserve, time.Until(until)/2))
	}
	err = s.primaryBreaker.Do(ctx, func(ctx context.Context) error {
		if limited {
			var cancel context.CancelFunc
			ctx, cancel = context.WithDeadline(ctx, until)
			defer cancel()
			until, _ = ctx.Deadline() // the circuit breaker may have shortened the deadline
		}
		return tx(ctx)
	})
	return until, err
}

// commitReplay commits writes that keep their original timestamps. Such a commit returns no counts, so commitReplay reads
// the new values from the primary to update the cache. It updates only existing entries, so an import does not fill the
// cache. If the primary is down, the writes are not spooled, because the sender can retry them.
func (s *Service) commitReplay(ctx context.Context, tx store.Commit, out []store.Written) error {
	dirty := store.Dirty{Keys: make([]store.CacheKey, len(tx.Writes))}
	tx.Dirty = &dirty.ID
	if err := s.primaryBreaker.Do(ctx, func(ctx context.Context) error { return s.primary.Commit(ctx, tx, out) }); err != nil {
		return err
	}
	for i := range tx.Writes {
		dirty.Keys[i] = tx.Writes[i].Edge
		s.edges.Drop(tx.Writes[i].Edge)
		s.counts.Expire(store.KeyOf(tx.Writes[i].Edge))
	}
	if dirty.ID == 0 || !s.cache.Up() {
		return nil
	}
	if clean, err := s.refresh(ctx, []store.Dirty{dirty}); err == nil {
		for _, row := range clean {
			s.cleaner.add(row, new(sharedcache.Batch), time.Time{}, nil)
		}
	}
	return nil // the writes are committed; the next scan handles any remaining dirty row
}

// Add implements [writepath.Store], for the counters of tallies.
func (c committer) Add(ctx context.Context, adds []store.Add, _ *int64, out []store.Added) error {
	s := c.s
	if s.spool == nil {
		return s.add(ctx, adds, out)
	}
	if s.primaryBreaker.Up() {
		if err := s.add(ctx, adds, out); err == nil || !spoolable(err) {
			return err
		}
	}
	return s.spoolAdds(ctx, adds, out)
}

// add commits the events to the primary, and starts to update the cache.
func (s *Service) add(ctx context.Context, adds []store.Add, out []store.Added) error {
	began := time.Now()
	asOf := s.clock.Time()
	var row int64
	if _, err := s.commit(ctx, func(ctx context.Context) error { return s.primary.Add(ctx, adds, &row, out) }); err != nil {
		return err
	}
	b := new(sharedcache.Batch)
	for i := range adds {
		if i > 0 && adds[i-1].Key == adds[i].Key {
			continue
		}
		s.newEpoch(out[i].Version.Epoch)
		n := store.CacheValue{Epoch: out[i].Version.Epoch, Version: out[i].Version.N, N: out[i].Count}
		s.counts.Truth(adds[i].Key, count{CacheValue: n, AsOf: began.UnixMicro()}, began)
		b.Add(store.CacheKeyOf(adds[i].Key), n)
	}
	s.startUpdate(ctx, row, b, asOf, nil)
	return nil
}

// Forget implements [writepath.Store]. No count changes, so the cache needs no
// update.
func (c committer) Forget(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = c.s.primaryBreaker.Do(ctx, func(ctx context.Context) error {
		n, err = c.s.primary.Forget(ctx, before, limit)
		return err
	})
	return n, err
}
