package tier2

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
	"likectl/tiers/internal/fallback"
	"likectl/tiers/internal/reactioncache"
)

// fetchMissing fetches the edges that memory cannot answer. turn says how the read waits in the primary's queue.
func (s *Service) fetchMissing(ctx context.Context, turn fallback.Turn, set reactioncache.Set, keys []likes.Edge, seen []likes.Version, from *Reads) []localcache.Answer[edge] {
	answers := make([]localcache.Answer[edge], len(keys))
	histories, indexed := s.setSource.(reactioncache.HistoryReader)
	switch {
	case set.IsLong() && indexed && turn == fallback.Direct && !s.comparesClocks(seen):
		s.fetchStates(ctx, histories, keys, answers, from)
	case set != "":
		// Go to the primary. A set shows another instance's like at once, and a cache entry or a running fetch may be older.
		s.fetchStored(ctx, turn, keys, answers, from)
	case turn != fallback.Direct:
		s.fetchEdges(ctx, turn, keys, answers, from)
	default:
		// Join the running fetches of the same edges.
		s.edgeFlights.Do(ctx, keys, answers, func(keys []likes.Edge, out []localcache.Answer[edge]) { s.fetchEdges(ctx, turn, keys, out, from) })
	}

	if turn != fallback.Direct {
		s.hooks.degraded(Edges, fallback.CountBusy(answers))
	}
	return answers
}

// fetchEdges reads edges from Redis, and falls back to the primary for entries that are missing or being written. Redis
// has only recently written edges, so a read of many edges would nearly always need the primary too. Such a read skips
// Redis.
func (s *Service) fetchEdges(ctx context.Context, turn fallback.Turn, keys []likes.Edge, out []localcache.Answer[edge], from *Reads) {
	if len(keys) > fewEdges || !s.cacheTrusted() || !s.cache.Up() {
		s.fetchStored(ctx, turn, keys, out, from)
		return
	}

	began := time.Now()
	var missing []int
	for i, entry := range s.cache.Get(context.WithoutCancel(ctx), keys) { // the cache has its own timeout
		if s.edgeUsable(keys[i], entry, began) {
			out[i].Value = s.edges.Offer(keys[i], edge{CacheValue: entry.CacheValue}, began)
			from.Hit++
		} else {
			missing = append(missing, i)
		}
	}
	if len(missing) == 0 {
		return
	}

	stored := make([]localcache.Answer[edge], len(missing))
	s.fetchStored(ctx, turn, localcache.Pick(keys, missing), stored, from)
	for n, i := range missing {
		out[i] = stored[n]
	}
}

// edgeUsable reports whether an edge's entry in Redis, read at the given time, may be served.
func (s *Service) edgeUsable(e likes.Edge, entry store.CacheEntry, readAt time.Time) bool {
	if entry.Err != nil || !entry.Present || entry.Leased || !s.current(entry.CacheValue) {
		return false
	}
	// An edge from before the current generation of the user sets may have been edited by hand since.
	if clockOf(entry.CacheValue).Time().UnixMicro() <= s.setRun.Load() {
		return false
	}
	return !s.edges.Disputes(e, edge{CacheValue: entry.CacheValue}, readAt)
}

// fetchStored reads edges from the primary into out and the in-process cache. If that fails, it returns their last known states.
func (s *Service) fetchStored(ctx context.Context, turn fallback.Turn, keys []likes.Edge, out []localcache.Answer[edge], from *Reads) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timing.readTimeout)
	defer cancel()

	began := time.Now()
	stored, err := s.storedEdges(ctx, turn, keys)
	if err != nil {
		s.fetchElsewhere(ctx, keys, err, out, from)
		return
	}

	for i, v := range stored {
		out[i].Value = s.edges.Truth(keys[i], v, began)
		from.Miss++
	}
}

// fetchStates is like fetchStored, but reads no clocks, since each of a long history would be a read from the disk. An edge
// keeps the clock that was known before the read. That is never too high, so any later write replaces it.
func (s *Service) fetchStates(ctx context.Context, db reactioncache.HistoryReader, keys []likes.Edge, out []localcache.Answer[edge], from *Reads) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timing.readTimeout)
	defer cancel()

	began := time.Now()
	epoch := likes.Epoch(s.epoch.Load())
	clocks := make([]likes.Clock, len(keys))
	for i, e := range keys {
		if known, _, _ := s.edges.Last(e); known.Epoch == epoch {
			clocks[i] = clockOf(known.CacheValue)
		}
	}

	rows := make([]likes.Register, len(keys))
	err := s.primaryBreaker.Do(ctx, func(ctx context.Context) error { return db.States(ctx, keys, rows) })
	if err != nil {
		s.fetchElsewhere(ctx, keys, err, out, from)
		return
	}

	for i, row := range rows {
		row.Clock = clocks[i]
		out[i].Value = edgeOf(row, epoch)
		s.edges.Truth(keys[i], out[i].Value, began)
		from.Miss++
	}
}

// storedEdges reads one user's edges through the primary's queue. It labels them with the epoch known before the query, so
// that the label is never newer than the data.
func (s *Service) storedEdges(ctx context.Context, turn fallback.Turn, keys []likes.Edge) ([]edge, error) {
	rows := make([]likes.Register, len(keys))
	epoch := likes.Epoch(s.epoch.Load())
	if err := s.edgeReads.Read(ctx, turn, keys, rows); err != nil {
		return nil, err
	}
	return edgesOf(rows, epoch), nil
}

// queryEdges runs the statement that reads edges from the primary, through its circuit breaker.
func (s *Service) queryEdges(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	return s.primaryBreaker.Do(ctx, func(ctx context.Context) error { return fallback.ReadEdges(ctx, s.edgeReader, edges, out) })
}

func edgesOf(rows []likes.Register, epoch likes.Epoch) []edge {
	values := make([]edge, len(rows))
	for i, r := range rows {
		values[i] = edgeOf(r, epoch)
	}
	return values
}

func edgeOf(r likes.Register, epoch likes.Epoch) edge {
	v := edge{CacheValue: store.CacheValue{Epoch: epoch, Version: int64(r.Clock), N: liked(r.Liked)}}
	if r.Liked {
		v.since = r.LikedAt.UnixMicro()
	}
	return v
}
