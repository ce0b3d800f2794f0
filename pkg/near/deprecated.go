package near

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Page is [Counts.Serve] without the records of a request.
//
// Deprecated: use [Counts.Serve].
func (c *Counts) Page(
	generation int64, counters []likes.Counter, items []likes.Item, accept func(at int, k store.Key, v *Count) bool,
) (missing []store.Key, at []int) {
	return c.Serve(nil, generation, counters, items, accept)
}

// PageIn is the same as Page.
//
// Deprecated: use [Counts.Serve].
func (c *Counts) PageIn(
	_ context.Context, generation int64, counters []likes.Counter, items []likes.Item, accept func(at int, k store.Key, v *Count) bool,
) (missing []store.Key, at []int) {
	return c.Serve(nil, generation, counters, items, accept)
}

// Cold returns the items that [Counts.Lacking] reports.
//
// Deprecated: use [Counts.Lacking].
func (c *Counts) Cold(generation int64, counters []likes.Counter, items []likes.Item) (cold []likes.Item) {
	c.Lacking(nil, generation, counters, items, func(i int) { cold = append(cold, items[i]) })
	return cold
}

// ColdIn is the same as Cold.
//
// Deprecated: use [Counts.Lacking].
func (c *Counts) ColdIn(_ context.Context, generation int64, counters []likes.Counter, items []likes.Item) (cold []likes.Item) {
	return c.Cold(generation, counters, items)
}

// Prefetch does nothing. It remains for compatibility.
//
// Deprecated: remove the call.
func (*Cache[K, V]) Prefetch(int, func(int) K) {}

// UsePage is like [Cache.Use], for every combination of the counters and items. It calls accept for each fresh
// value.
//
// UsePage returns the keys that were missing, expired or not accepted, and their indexes. The index for counters[n]
// and items[i] is n*len(items)+i, as in [likes.PageReader].
//
// Deprecated: use [Counts.Serve].
func UsePage[V any](
	c *Cache[store.Key, V], counters []likes.Counter, items []likes.Item, accept func(at int, k store.Key, v *V) bool,
) (missing []store.Key, at []int) {
	now := time.Now()
	for i, item := range items {
		for n, counter := range counters {
			k := store.Key{Counter: counter, Item: item}
			if v, fresh := c.Use(k, now); !fresh || !accept(n*len(items)+i, k, &v) {
				missing = append(missing, k)
				at = append(at, n*len(items)+i)
			}
		}
	}
	return missing, at
}

// MinRenewal is the default minimum batch size for a background refresh.
//
// Deprecated: use [Counts], which needs no refresh.
const MinRenewal = 64

// maxRefreshes is the number of times that a key is refreshed in the background after its last use. One cache miss costs
// more than all these refreshes, and delays a whole page.
const maxRefreshes = 4

// renewalBatch is the maximum number of keys per refresh. It keeps a round trip at a few milliseconds. With smaller
// batches, keys would expire before a busy process reaches them.
const renewalBatch = 1024

// minRenewalPause limits the refresh work when the TTL is very short.
const minRenewalPause = 20 * time.Millisecond

// renewal is a key in the refresh queue, with the time of its last known update or refresh.
type renewal[K comparable] struct {
	key K
	at  time.Duration
}

// Use is like Fresh, but also schedules the key for refresh. [Cache.Renew] must be running.
//
// Deprecated: use [Cache.Fresh].
func (c *Cache[K, V]) Use(key K, now time.Time) (value V, fresh bool) {
	s, hash := c.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	known, fresh := s.use(hash, key, now.Sub(c.origin)-c.fresh)
	if known != nil {
		value = *known
	}
	return value, fresh
}

// use implements Use. The caller must hold the shard's lock. The last argument is a cutoff time: only
// values with a later time are fresh.
func (s *shard[K, V]) use(hash uint32, key K, expired time.Duration) (value *V, fresh bool) {
	known := s.Get(hash, key)
	if known == nil {
		return nil, false
	}
	switch fresh = known.Value.at > expired; {
	case !fresh || known.Tag == maxRefreshes:
	case known.Tag > 0:
		known.Tag = maxRefreshes
	case len(s.renewals) < s.most:
		known.Tag, s.renewals = maxRefreshes, append(s.renewals, renewal[K]{key, known.Value.at})
	}
	return &known.Value.value, fresh
}

// Renew refreshes recently used keys just before they expire, until the context ends. It periodically collects the
// keys that are about to expire, and passes them to fetch. If there are fewer keys than the given minimum, it skips
// them. The fetch function should call [Cache.Offer] with any values that it can get cheaply.
//
// Deprecated: use [Counts.Poll], which follows a log of changes.
func (c *Cache[K, V]) Renew(ctx context.Context, least int, fetch func([]K)) {
	tick := time.NewTicker(max(c.fresh/20, minRenewalPause))
	defer tick.Stop()
	var due []K
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		due = c.due(due[:0])
		if len(due) < least {
			continue
		}
		for keys := range slices.Chunk(due, renewalBatch) {
			if ctx.Err() == nil {
				fetch(keys)
			}
		}
	}
}

// due appends the keys that are to be renewed now.
func (c *Cache[K, V]) due(keys []K) []K {
	now := time.Since(c.origin)
	before := now - c.fresh*85/100
	var old []renewal[K]
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()

		// Take the renewals that are old enough out of the queue.
		kept := s.renewals[:0]
		old = old[:0]
		for _, r := range s.renewals {
			if r.at <= before {
				old = append(old, r)
			} else {
				kept = append(kept, r)
			}
		}

		// Renew their keys, and queue them again while they have renewals left.
		for _, r := range old {
			_, hash := c.shard(r.key)
			known := s.Get(hash, r.key)
			if known == nil || known.Tag == 0 {
				continue
			}
			r.at = known.Value.at
			if r.at <= before { // skip keys that were updated after they were queued
				r.at = now
				keys = append(keys, r.key)
				known.Tag--
			}
			if known.Tag > 0 {
				kept = append(kept, r)
			}
		}

		s.renewals = kept
		s.mu.Unlock()
	}
	return keys
}

// HasRecent reports whether [Cache.Recent] returns any item.
//
// Deprecated: use [Cache.Recent].
func (c *Cache[K, V]) HasRecent(user likes.UserID, now time.Time) bool {
	return c.Recent(user, now) != 0
}

// Len returns how many keys are kept.
//
// Deprecated: remove the call. Config.Entries bounds the number.
func (c *Cache[K, V]) Len() int {
	n := 0
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		n += s.Len()
		s.mu.Unlock()
	}
	return n
}
