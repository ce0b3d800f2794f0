package tier2

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/store"
)

// Counts implements [likes.Service]. It tries the in-process cache, then Redis, then the primary. With a version token
// it uses the first value that is new enough.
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
	missing, places := s.counts.Serve(copies, s.generation(), counters, items, func(i int, k store.Key, v *count) bool {
		if !s.current(v.CacheValue) {
			return false
		}
		if len(seen) > 0 && !floorOf(seen, k).satisfiedBy(v.CacheValue) {
			return false
		}
		out[i] = answer(v, likes.FromCache)
		if v.Stored {
			from.Miss++
		} else {
			from.Local++
		}
		return true
	})

	// A counter with a version token needs a read of its own.
	keys, at := missing[:0], places[:0]
	for n, k := range missing {
		if f := floorOf(seen, k); f.asked {
			out[places[n]] = s.countAbove(ctx, k, f, &from)
		} else {
			keys = append(keys, k)
			at = append(at, places[n])
		}
	}

	// Fetch the others together, or join fetches that are already running.
	if len(keys) > 0 {
		answers := make([]localcache.Answer[count], len(keys))
		s.countFlights.Do(ctx, keys, answers, func(keys []store.Key, out []localcache.Answer[count]) { s.countReads.Fetch(ctx, keys, out) })
		now := time.Now()
		for i, a := range answers {
			out[at[i]] = s.countOf(keys[i], a, now, &from)
		}
	}
	s.hooks.read(Counters, from)
}

// countOf returns the fetched count, or a newer one that this process has
// written meanwhile.
func (s *Service) countOf(k store.Key, a localcache.Answer[count], now time.Time, from *Reads) likes.Count {
	if a.Err != nil {
		from.Failed++
		return likes.Count{Err: a.Err}
	}
	source := likes.FromCache
	switch {
	case a.Value.Stale:
		from.Stale++
	case a.Value.Stored:
		source = likes.FromStore
		from.Miss++
	default:
		from.Hit++
	}
	if v, ok := s.counts.Fresh(k, now); ok && a.Value.Before(v.CacheValue) {
		return answer(&v, likes.FromCache)
	}
	return answer(&a.Value, source)
}

// cached reads counts from Redis into out, and returns the indexes of the misses.
func (s *Service) cached(ctx context.Context, keys []store.Key, out []localcache.Answer[count]) []int {
	began := time.Now()
	asOf := s.clock.Time()
	missing := make([]int, 0, len(keys))
	ask := make([]store.CacheKey, len(keys))
	for i, k := range keys {
		ask[i] = store.CacheKeyOf(k)
	}
	if s.cacheTrusted() && s.cache.Up() {
		// The cache has every commit that was at least drainAge old when the last complete scan of the dirty rows began.
		then := asOf.Add(-s.sincePass() - s.timing.drainAge).UnixMicro()
		got := s.cache.Get(ctx, ask)
		for i, v := range got {
			if s.countUsable(keys[i], v, began) {
				out[i].Value = s.counts.Offer(keys[i], count{CacheValue: v.CacheValue, AsOf: then}, began)
			} else {
				missing = append(missing, i)
			}
		}
	} else {
		for i := range keys {
			missing = append(missing, i)
		}
	}
	return missing
}

// fill takes cache leases, reads the counts from the primary, and caches them. A concurrent caller cannot join a fill
// that has already started, because a lease must precede its read (rule R2 in doc.go).
func (s *Service) fill(ctx context.Context, keys []store.Key, out []count) error {
	b := sharedcache.Batch{Keys: make([]store.CacheKey, len(keys)), Values: make([]store.CacheValue, len(keys))}
	for i, k := range keys {
		b.Keys[i] = store.CacheKeyOf(k)
	}
	var lease sharedcache.Leased
	if s.cacheTrusted() {
		lease = s.cache.TakeLeases(ctx, &b)
	}

	began := time.Now()
	asOf := s.clock.Time()
	if err := s.state(ctx, b.Keys, b.Values); err != nil {
		return err
	}

	for i, k := range keys {
		out[i] = s.counts.Truth(k, count{CacheValue: b.Values[i], AsOf: asOf.UnixMicro()}, began)
		out[i].Stored = true
	}
	if lease.Placed() {
		s.cache.Put(ctx, lease, &b)
	}
	return nil
}

// countUsable reports whether a count's cache entry, read at the given time,
// is usable.
func (s *Service) countUsable(k store.Key, v store.CacheEntry, at time.Time) bool {
	return v.Err == nil && v.Present && s.current(v.CacheValue) && !s.counts.Disputes(k, count{CacheValue: v.CacheValue}, at)
}

// countAbove reads a count that satisfies the version tokens. It tries Redis first, then the primary.
func (s *Service) countAbove(ctx context.Context, k store.Key, f floor, from *Reads) likes.Count {
	began := time.Now()
	asOf := s.clock.Time()
	if v, ok := s.cachedAbove(ctx, k, f); ok {
		from.Hit++
		return answer(&v, likes.FromCache)
	}

	// Read the count and the tokens' edges together.
	keys := []store.CacheKey{store.CacheKeyOf(k)}
	for _, v := range f.edges {
		if v.Clock != 0 { // views and shares have no clock
			keys = append(keys, v.Edge)
		}
	}
	slices.SortFunc(keys[1:], likes.Edge.Compare)
	edges := slices.Compact(keys[1:]) // several tokens may name the same edge
	keys = keys[:1+len(edges)]
	values := make([]store.CacheValue, len(keys))
	ctx, cancel := context.WithTimeout(ctx, s.timing.readTimeout)
	defer cancel()
	if err := s.state(ctx, keys, values); err != nil {
		from.Failed++
		return likes.Count{Err: likes.Errorf(likes.ErrNotYet, "no count as new as the version token can be read: %w", err)}
	}

	// The count includes a token's operation if its edge does.
	for _, v := range f.edges {
		n, found := slices.BinarySearchFunc(edges, v.Edge, likes.Edge.Compare)
		lost := v.Epoch != 0 && v.Epoch < values[0].Epoch // the token is from an outdated epoch
		if found && values[n+1].Version < int64(v.Clock) && !lost {
			from.Failed++
			return likes.Count{Err: errNotYet(v)}
		}
	}

	from.Miss++
	v := s.counts.Truth(k, count{CacheValue: values[0], AsOf: asOf.UnixMicro()}, began)
	return answer(&v, likes.FromStore)
}

// cachedAbove reads a count from Redis, if its version can be compared with the tokens.
func (s *Service) cachedAbove(ctx context.Context, k store.Key, f floor) (count, bool) {
	if len(f.edges) > 0 || !s.cacheTrusted() || !s.cache.Up() {
		return count{}, false
	}
	began := time.Now()
	asOf := s.clock.Time().Add(-s.sincePass() - s.timing.drainAge)
	v := s.cache.Get(ctx, []store.CacheKey{store.CacheKeyOf(k)})[0]
	if !s.countUsable(k, v, began) || !f.satisfiedBy(v.CacheValue) {
		return count{}, false
	}
	return s.counts.Offer(k, count{CacheValue: v.CacheValue, AsOf: asOf.UnixMicro()}, began), true
}

func errNotYet(v likes.Version) error {
	return likes.Errorf(likes.ErrNotYet, "the operation with clock %d on %v is acknowledged and not applied yet; it will be", int64(v.Clock), v.Edge.Item)
}

// lastCached reads counts from Redis, however long ago it was last updated. Their age is unknown.
func (s *Service) lastCached(ctx context.Context, keys []store.Key) map[store.Key]count {
	ask := make([]store.CacheKey, len(keys))
	for i, k := range keys {
		ask[i] = store.CacheKeyOf(k)
	}
	found := map[store.Key]count{}
	for i, v := range s.cache.Get(ctx, ask) {
		if v.Err == nil && v.Present {
			found[keys[i]] = count{CacheValue: v.CacheValue}
		}
	}
	return found
}

// replicaTime returns the time on the service's clock up to which the replica has all commits, in Unix microseconds, or 0.
func (s *Service) replicaTime() int64 {
	if s.replicaAsOf == nil {
		return 0
	}
	return max(s.clock.Time().Add(-time.Since(s.replicaAsOf())).UnixMicro(), 0)
}

// replicaCounts returns the replica's counts, if any. They stay in memory as the last known ones, in case it fails too.
func (s *Service) replicaCounts(ctx context.Context, _ int, keys []store.Key) map[store.Key]count {
	if s.replica == nil {
		return nil
	}
	asOf := s.replicaTime()
	rows := make([]store.CountRow, len(keys))
	if err := store.ReadCounts(ctx, s.replica, keys, rows); err != nil {
		return nil
	}
	found := map[store.Key]count{}
	for i, r := range rows {
		v := count{CacheValue: store.CacheValue{Epoch: r.Version.Epoch, Version: r.Version.N, N: r.N}, AsOf: asOf}
		found[keys[i]] = v
		if last, known := s.counts.Last(keys[i]); !known || last.Before(v.CacheValue) {
			s.counts.Offer(keys[i], v, time.Time{})
		}
	}
	return found
}
