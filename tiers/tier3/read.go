package tier3

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/store"
)

// Counts implements [likes.Service]. It tries the in-process cache, then Redis,
// then a database. If a version token's operation is not applied yet, its
// effect is added to the count. With concurrent unlikes, that sum may be a
// value that the count never had.
//
// A count that lags the log by more than the contract allows is flagged as
// stale.
func (s *Service) Counts(ctx context.Context, c likes.Counter, items []likes.Item, seen []likes.Version) []likes.Count {
	out := make([]likes.Count, len(items))
	s.PageCounts(ctx, []likes.Counter{c}, items, seen, out)
	return out
}

// PageCounts implements [likes.PageReader].
func (s *Service) PageCounts(ctx context.Context, counters []likes.Counter, items []likes.Item, seen []likes.Version, out []likes.Count) {
	s.CountsFrom(ctx, nil, counters, items, seen, out)
}

// CountsFrom is PageCounts for a request that has already looked its items' records up.
func (s *Service) CountsFrom(ctx context.Context, copies *localcache.Copies, counters []likes.Counter, items []likes.Item, seen []likes.Version, out []likes.Count) {
	if !likes.ValidCountsPage(counters, items, out) {
		return
	}

	// Serve the counts that the in-process cache has, if they are new enough.
	var from Reads
	bound := s.bound()
	missing, places := s.counts.Serve(copies, s.generation(), counters, items, func(i int, k store.Key, v *count) bool {
		if !s.current(s.databaseOf(k.Item), v.CacheValue) {
			return false
		}
		if len(seen) > 0 && !s.past(s.tokensOf(seen, k), v.CacheValue) {
			return false
		}
		kind := &from.Local
		if v.Stored {
			kind = &from.Miss
		}
		out[i] = from.count(kind, s.answer(k.Item, v, likes.FromCache, bound))
		return true
	})

	// A counter with a version token needs a read of its own.
	keys, at := missing[:0], places[:0]
	for n, k := range missing {
		if own := s.tokensOf(seen, k); len(own) > 0 {
			out[places[n]] = s.countAbove(ctx, k, own, &from)
		} else {
			keys = append(keys, k)
			at = append(at, places[n])
		}
	}

	// Fetch the others together, or join fetches that are already running.
	if len(keys) > 0 {
		answers := make([]localcache.Answer[count], len(keys))
		s.countFlights.Do(ctx, keys, answers, func(keys []store.Key, out []localcache.Answer[count]) { s.countReads.Fetch(ctx, keys, out) })
		bound = s.bound()
		for i, a := range answers {
			out[at[i]] = s.answerCount(keys[i], a, bound, &from)
		}
	}
	s.hooks.read(Counters, from)
}

// tokensOf returns the decoded version tokens that refer to counter k.
func (s *Service) tokensOf(seen []likes.Version, k store.Key) (own []token) {
	for _, v := range seen {
		if store.KeyOf(v.Edge) == k {
			own = append(own, s.tokenOf(v))
		}
	}
	return own
}

// answerCount returns the fetched count, or a newer one from the in-process
// cache.
func (s *Service) answerCount(k store.Key, a localcache.Answer[count], bound int64, from *Reads) likes.Count {
	if a.Err != nil {
		from.Failed++
		return likes.Count{Err: a.Err}
	}
	source, kind := likes.FromCache, &from.Hit
	if a.Value.Stored {
		source, kind = likes.FromStore, &from.Miss
	}
	c := s.answer(k.Item, &a.Value, source, bound)
	// Prefer a higher version from the in-process cache. Even if it was cached long ago, it is at least as fresh as the
	// fetched count.
	if v, ok := s.counts.Last(k); ok && a.Value.Before(v.CacheValue) {
		c = s.answer(k.Item, &v, likes.FromCache, bound)
	}
	return from.count(kind, c)
}

// view holds the freshness of the cache entries of one partition group, according to the aggregators' heartbeats.
type view struct {
	cacheTrusted bool
	freshness
}

// cached reads counts from Redis into out, and returns the indexes of the misses. An entry also counts as a miss if its
// partition has no recent heartbeat, or if this instance has already served a newer value.
func (s *Service) cached(ctx context.Context, keys []store.Key, out []localcache.Answer[count]) (missing []int) {
	cacheUp := s.cache.Up()
	began := time.Now()

	// Choose the entries that can be trusted, and capture their freshness before the read. The three slices are parallel.
	ask := make([]store.CacheKey, 0, len(keys))
	at := make([]int, 0, len(keys))
	before := make([]freshness, 0, len(keys))
	views := map[[2]int]view{} // by database and partition group
	for i, k := range keys {
		database, group := s.databaseOf(k.Item), s.group(k.Item)
		v, ok := views[[2]int{database, group}]
		if !ok {
			v = view{s.cacheTrusted(database, group), s.cacheFreshness(database, group)}
			views[[2]int{database, group}] = v
		}
		if cacheUp && v.cacheTrusted {
			ask = append(ask, store.CacheKeyOf(k))
			at = append(at, i)
			before = append(before, v.freshness)
		} else {
			missing = append(missing, i)
		}
	}
	if len(ask) == 0 {
		return missing
	}

	for n, v := range s.getCounts(ctx, ask) {
		i := at[n]
		k := keys[i]
		if v.Err == nil && v.Present && s.ofEpoch(s.databaseOf(k.Item), v.CacheValue) && !s.older(k, v.CacheValue) {
			c := count{CacheValue: v.CacheValue, AsOf: s.asOf(before[n], s.group(k.Item), v.CacheValue)}
			out[i].Value = s.counts.Offer(k, c, began)
		} else {
			missing = append(missing, i)
		}
	}
	return missing
}

// older reports whether this instance has already served a newer value.
func (s *Service) older(k store.Key, v store.CacheValue) bool {
	last, ok := s.counts.Last(k)
	return ok && v.Before(last.CacheValue)
}

// fill takes leases on the cache entries, reads the counts from a database, and writes them to the cache. An empty entry
// is filled only if no writer has revoked its lease meanwhile.
func (s *Service) fill(ctx context.Context, database int, keys []store.Key, out []count) error {
	parts := make([]int, len(keys))
	b := sharedcache.Batch{Keys: make([]store.CacheKey, len(keys)), Values: make([]store.CacheValue, len(keys))}
	for i, k := range keys {
		b.Keys[i] = store.CacheKeyOf(k)
		parts[i] = s.group(k.Item)
	}
	lease := s.cache.TakeLeases(ctx, &b)

	before := make([]freshness, len(keys))
	for i := range keys {
		before[i] = s.databaseFreshness(database, parts[i])
	}
	began := time.Now()
	rows := make([]store.CountRow, len(keys))
	if err := s.countsAt(ctx, database, keys, parts, rows); err != nil {
		return err
	}

	for i, k := range keys {
		b.Values[i] = valueOf(rows[i])
		out[i] = s.counts.Truth(k, count{CacheValue: b.Values[i], AsOf: s.asOf(before[i], parts[i], b.Values[i])}, began)
		out[i].Stored = true
		b.Values[i] = baseOf(b.Values[i], s.Stripes)
	}
	if lease.Placed() {
		s.cache.Put(ctx, lease, &b)
		s.fillShards(ctx, database, &b)
	}
	return nil
}

// countAbove reads a count that includes the operations of the given version tokens.
func (s *Service) countAbove(ctx context.Context, k store.Key, own []token, from *Reads) likes.Count {
	ctx, cancel := context.WithTimeout(ctx, s.timing.readTimeout)
	defer cancel()
	if c, ok := s.cachedAbove(ctx, k, own); ok {
		return from.count(&from.Hit, s.answer(k.Item, &c, likes.FromCache, s.bound()))
	}

	// Read the count and the tokens' edges from one snapshot.
	database, part := s.databaseOf(k.Item), s.group(k.Item)
	edges := make([]likes.Edge, len(own))
	parts := make([]int, len(own))
	for i := range own {
		edges[i] = own[i].Edge
		parts[i] = own[i].partition
		if own[i].Clock == 0 { // the token of a view or share has no edge
			edges[i].User = 0
		}
	}
	began := time.Now()
	before := s.databaseFreshness(database, part)
	rows := make([]store.EdgeAt, len(own))
	if err := s.edgesAt(ctx, database, edges, parts, rows); err != nil {
		from.Failed++
		return likes.Count{Err: notYet(err)}
	}

	// Cache the stored count, unless the in-process cache has a newer one that includes the operations.
	c := count{CacheValue: valueOf(rows[0].Count)}
	c.AsOf = s.asOf(before, part, c.CacheValue)
	known := s.counts.Truth(k, c, began)
	if c.Before(known.CacheValue) && s.past(own, known.CacheValue) {
		return from.count(&from.Miss, s.answer(k.Item, &known, likes.FromCache, s.bound()))
	}
	if s.cache.Up() {
		s.cache.Offer(ctx, &sharedcache.Batch{Keys: []store.CacheKey{store.CacheKeyOf(k)}, Values: []store.CacheValue{baseOf(c.CacheValue, s.Stripes)}})
	}

	// Add the operations that the database has not applied yet.
	n, err := overlay(rows, own)
	if err != nil {
		from.Miss++
		return likes.Count{Err: err}
	}
	c.N += n
	return from.count(&from.Miss, s.answer(k.Item, &c, likes.FromStore, s.bound()))
}

// cachedAbove returns the cached count if its version shows that it includes the tokens' operations.
func (s *Service) cachedAbove(ctx context.Context, k store.Key, own []token) (count, bool) {
	database, part := s.databaseOf(k.Item), s.group(k.Item)
	if s.Stripes > 0 || !s.cache.Up() || !s.cacheTrusted(database, part) {
		return count{}, false
	}

	began := time.Now()
	before := s.cacheFreshness(database, part)
	v := s.getCounts(ctx, []store.CacheKey{store.CacheKeyOf(k)})[0]
	if v.Err != nil || !v.Present || !s.ofEpoch(database, v.CacheValue) || s.older(k, v.CacheValue) || !s.past(own, v.CacheValue) {
		return count{}, false
	}

	c := s.counts.Offer(k, count{CacheValue: v.CacheValue, AsOf: s.asOf(before, part, v.CacheValue)}, began)
	return c, s.past(own, c.CacheValue)
}

// overlay returns the amount to add to a count so that it includes the operations in the version tokens. Operations that
// the database rows already reflect add nothing. Only the newest token of each edge is used.
func overlay(rows []store.EdgeAt, own []token) (n int64, err error) {
	newest := make(map[likes.Edge]likes.Clock, len(own))
	for i := range own {
		newest[own[i].Edge] = max(newest[own[i].Edge], own[i].Clock)
	}
	for i := range own {
		t, r := &own[i], &rows[i]
		switch {
		case r.Count.Offset() > t.offset, t.Clock != 0 && r.Clock >= t.Clock, r.Erased, t.lost(r.Count.Version.Epoch):
			continue // the operation is already counted, or never will be
		case t.Clock == 0 || !t.hasState: // there is no way to tell whether an event is counted yet
			return 0, errNotYet(t.Version)
		case t.Clock == newest[t.Edge]:
			n += number(t.liked) - number(r.Liked)
			newest[t.Edge]++ // make sure that a duplicate of this token does not match again
		}
	}
	return n, nil
}

// lastCached reads counts from Redis, however old its heartbeats are.
func (s *Service) lastCached(ctx context.Context, keys []store.Key) map[store.Key]count {
	ask := make([]store.CacheKey, len(keys))
	before := make([]freshness, len(keys))
	for i, k := range keys {
		ask[i] = store.CacheKeyOf(k)
		before[i] = s.cacheFreshness(s.databaseOf(k.Item), s.group(k.Item))
	}
	found := map[store.Key]count{}
	for i, v := range s.getCounts(ctx, ask) {
		if v.Err == nil && v.Present {
			found[keys[i]] = count{CacheValue: v.CacheValue, AsOf: s.asOf(before[i], s.group(keys[i].Item), v.CacheValue)}
		}
	}
	return found
}
