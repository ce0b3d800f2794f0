package tier3

import (
	"cmp"
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/store"
	"likectl/tiers/internal/fallback"
)

// recent reads the edges' recent operations from the cache. A cache failure
// counts as a miss.
func (s *Service) recent(ctx context.Context, edges []likes.Edge, out []store.CacheEntry) {
	sharedcache.Read(ctx, s.CacheBreaker, out, func(ctx context.Context) { s.Recents.Get(ctx, edges, out) })
}

func (s *Service) newRecentReads() *fallback.Queue[likes.Edge, store.CacheEntry] {
	return fallback.NewQueue(fallback.Lookups(s.timing.readTimeout), func(ctx context.Context, edges []likes.Edge, out []store.CacheEntry) error {
		s.recent(ctx, edges, out)
		return nil
	})
}

// failure is an error with its time.
type failure struct {
	at  time.Time
	err error
}

// askCacheTwice repeats a request that fails. If it fails again, recents may have missed operations, and lenient reads
// distrust them for the rest of a backlog. One failure is not enough for that, since even a healthy cache sometimes misses
// its short timeout.
func (s *Service) askCacheTwice(ask func() error) error {
	if ask() == nil {
		return nil
	}
	err := ask()
	if err != nil {
		s.cacheFailure.Store(&failure{time.Now(), err})
	}
	return err
}

// recentOp is a recent operation, shared with other instances through the cache.
type recentOp struct {
	edge  likes.Edge
	value store.CacheValue
}

// cacheRecents caches the call's durable operations as recents, so that reads see them at once. Failures are ignored, since
// the operations reach the databases shortly, or else reads are marked stale.
func (s *Service) cacheRecents(ctx context.Context, c *call, _ []likes.Result) {
	c.recents, c.lanes = c.recents[:0], c.lanes[:0]
	for i := range c.ops {
		o := &c.ops[i]
		if o.Op == likes.Add || o.obsolete {
			continue
		}
		v := s.remember(&o.Mutation, o.known.Count.Version.Epoch)
		c.recents = append(c.recents, recentOp{o.Edge, v.CacheValue})
		c.lanes = append(c.lanes, s.partition(o.Edge)%recentLanes)
	}

	if len(c.recents) > 0 && s.CacheBreaker.Up() {
		c.cached = size(c.cached, len(c.recents))
		s.recentWrites.Do(ctx, c.recents, c.lanes, c.cached)
	}
}

// remember keeps a durable like or unlike in memory, with the given epoch or a newer one of its database.
func (s *Service) remember(m *likes.Mutation, epoch likes.Epoch) edge {
	v := requestedBy(m)
	v.Epoch = max(epoch, likes.Epoch(s.heartbeats[s.databaseOf(m.Edge.Item)].epoch.Load()))
	// A slow write may have been overtaken on another instance, so its age counts from its clock.
	late := s.Clock.Time().Add(-s.timing.doubt)
	s.edges.Offer(m.Edge, v, time.Now().Add(min(0, m.Fixed.Time().Sub(late))))
	return v
}

// requestedBy returns the state that a like or unlike requests.
func requestedBy(m *likes.Mutation) edge {
	v := edge{CacheValue: store.CacheValue{Version: int64(m.Fixed), N: number(m.Op == likes.Set)}}
	if m.Op == likes.Set && !m.LikedAt.IsZero() {
		v.since = m.LikedAt.UnixMicro()
	}
	return v
}

// writeRecents writes a batch of operations to recents. A failure is recorded and reported to the hook, but not returned.
func (s *Service) writeRecents(ctx context.Context, _ int, ops []recentOp, _ []struct{}) error {
	keys := make([]store.CacheKey, len(ops))
	values := make([]store.CacheValue, len(ops))
	for i, op := range ops {
		keys[i], values[i] = op.edge, op.value
	}

	var failed int
	began := time.Now()
	_ = s.askCacheTwice(func() error {
		errs := make([]error, len(ops))
		_, failed = sharedcache.Ask(ctx, s.CacheBreaker, errs, func(ctx context.Context) { s.Recents.Note(ctx, keys, values, errs) })
		return cmp.Or(errs...)
	})

	if s.hooks.Noted != nil {
		s.hooks.Noted(len(ops), failed, time.Since(began))
	}
	return nil
}
