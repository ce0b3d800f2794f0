package tier2

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/store"
)

// startUpdate notes a commit's writes in their users' sets, and queues the other cache updates. It does so in the background,
// so that the lane is free for the next batch. [Service.awaitUpdates] waits for it.
func (s *Service) startUpdate(ctx context.Context, row int64, counts *sharedcache.Batch, began time.Time, writes []store.Write) {
	done := make(chan struct{})
	earlier := s.updated.Swap(&done)
	go func() {
		defer close(done)
		if _, err := s.sets.Note(context.WithoutCancel(ctx), writes); err != nil { // the cache has its own timeout
			row = 0 // the dirty row remains
		}
		s.cleaner.add(row, counts, began, writes)
		if earlier != nil {
			<-*earlier
		}
	}()
}

// awaitUpdates returns when all updates that have started are over, or when the context ends.
func (s *Service) awaitUpdates(ctx context.Context) {
	if done := s.updated.Load(); done != nil {
		select {
		case <-*done:
		case <-ctx.Done():
		}
	}
}

// cleaner collects committed transactions, to bring them to the cache and delete their dirty rows in bulk.
type cleaner struct {
	mu sync.Mutex
	bulk
	wake chan struct{}
}

type bulk struct {
	rows   []int64
	counts []localcache.Change
	edges  []store.CacheKey
}

// add queues a transaction. Its row is 0 if it must not be deleted. If the queue is full, a later scan does the work instead.
func (c *cleaner) add(row int64, counts *sharedcache.Batch, began time.Time, writes []store.Write) {
	c.mu.Lock()
	if max(len(c.rows), len(c.counts), len(c.edges)) < maxUncleaned {
		if row != 0 {
			c.rows = append(c.rows, row)
		}
		for i, k := range counts.Keys {
			c.counts = append(c.counts, localcache.Change{Key: store.KeyOf(k), Value: counts.Values[i], Read: began})
		}
		for i := range writes {
			c.edges = append(c.edges, writes[i].Edge)
		}
	}
	c.mu.Unlock()
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// clean handles the queued transactions until the context ends.
func (s *Service) clean(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.cleaner.wake:
		}
		s.cleanQueued(ctx)
		if retry.Sleep(ctx, s.timing.cleanEvery) != nil {
			return
		}
	}
}

// cleanQueued corrects the cached counts and evicts the edges, then announces the counts, and then deletes the dirty rows.
// It needs no lease, and revokes those of concurrent readers (rule R2 in doc.go). After a failure, a later scan does all that.
func (s *Service) cleanQueued(ctx context.Context) {
	s.cleaner.mu.Lock()
	b := s.cleaner.bulk
	s.cleaner.bulk = bulk{}
	s.cleaner.mu.Unlock()

	counts := newestCounts(b.counts)
	confirmed := true
	for from := 0; from < len(counts.Keys); from += stateKeys {
		to := min(from+stateKeys, len(counts.Keys))
		if !s.cache.Offer(ctx, &sharedcache.Batch{Keys: counts.Keys[from:to], Values: counts.Values[from:to]}) {
			confirmed = false
		}
	}
	for edges := range slices.Chunk(b.edges, 4*stateKeys) {
		if s.cache.Drop(ctx, &sharedcache.Batch{Keys: edges}) != 0 {
			confirmed = false
		}
	}
	if !confirmed {
		return
	}

	// A busy instance fills nothing: that would cost as much as the likes, and most entries are never read.
	if max(len(counts.Keys), len(b.edges)) < s.timing.bulk {
		s.fillWritten(ctx, slices.Concat(counts.Keys, b.edges)) // first, because other instances read what is announced
	}
	if s.changes.Announce(ctx, localcache.Announcement(b.counts)) == nil {
		_ = s.remove(ctx, b.rows)
	}
}

// newestCounts returns the newest value of each changed counter, in key order.
func newestCounts(changes []localcache.Change) (counts sharedcache.Batch) {
	newest := make(map[store.Key]store.CacheValue, len(changes))
	for _, c := range changes {
		if old, ok := newest[c.Key]; !ok || old.Before(c.Value) {
			newest[c.Key] = c.Value
		}
	}

	for _, k := range slices.SortedFunc(maps.Keys(newest), store.Key.Compare) {
		counts.Add(store.CacheKeyOf(k), newest[k])
	}
	return counts
}

// fillWritten adds written counts and edges to the cache, for other instances and for an outage of the primary.
func (s *Service) fillWritten(ctx context.Context, keys []store.CacheKey) {
	ctx, cancel := context.WithTimeout(ctx, s.timing.readTimeout)
	defer cancel()
	slices.SortFunc(keys, likes.Edge.Compare)
	b := sharedcache.Batch{Keys: slices.Compact(keys)}
	b.Values = make([]store.CacheValue, len(b.Keys))
	if lease := s.cache.TakeLeases(ctx, &b); lease.Placed() && s.state(ctx, b.Keys, b.Values) == nil {
		s.cache.Put(ctx, lease, &b)
	}
}
