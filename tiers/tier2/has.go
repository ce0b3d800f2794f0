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

// Has implements [likes.Service]. It tries the in-process cache or the user's set, then recently written entries in Redis, then
// the primary. Newer operations in this instance's spool override the result.
func (s *Service) Has(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version) []likes.Membership {
	out := make([]likes.Membership, len(items))
	s.PageHas(ctx, []likes.Counter{c}, user, items, seen, out)
	return out
}

// PageHas implements [likes.PageReader]. It answers each edge from the first source that can: the user's cached set, the
// in-process cache, or a fetch.
func (s *Service) PageHas(ctx context.Context, counters []likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version, out []likes.Membership) {
	if !likes.ValidHasPage(counters, user, items, out) {
		return
	}
	page := reactioncache.OwnPage{Counters: counters, User: user, Items: items, Out: out}
	epoch := likes.Epoch(s.epoch.Load())
	strained := s.strained()

	var set reactioncache.Set // empty if there is none
	var loaded bool
	if page.NeedsSet(s.timing.setItems) {
		set, loaded = s.sets.Get(ctx, user, reactioncache.Terms{Generation: s.setGeneration(epoch), Strained: strained}, items)
	}

	// The set is final unless a version token or the spool may be newer.
	now := time.Now()
	if set != "" && !s.comparesClocks(seen) && s.current(store.CacheValue{Epoch: epoch}) {
		page.AnswerFromSet(set, s.edges.Recent(user, now))
	}

	// Answer the other edges from memory, if it is new enough. Otherwise, an edge with a version token needs a read of its own.
	var from Reads
	for i, e := range page.Open() {
		if set != "" && !set.Answers(e.Item) {
			page.Miss(i, e)
			continue
		}
		required, lost := s.requiredClock(seen, e)
		v, ok := s.inMemory(e, set, epoch, now)
		switch {
		case ok && s.current(v.CacheValue) && clockOf(v.CacheValue) >= required:
			page.AnswerFromMemory(i, s.withSpooled(e, v).answer())
		case required != 0:
			out[i] = s.answerAtLeast(ctx, e, required, lost, &from)
		default:
			page.Miss(i, e)
		}
	}

	if len(page.Missing) > 0 {
		s.answerMissing(ctx, &page, set, seen, strained, &from)
	}

	memory, redis, database := page.Local(set, loaded)
	from.Local += memory
	from.Hit += redis
	from.Miss += database
	s.hooks.read(Edges, from)
}

// comparesClocks reports whether stored edges must be compared with version tokens or spooled operations.
func (s *Service) comparesClocks(seen []likes.Version) bool {
	return len(seen) > 0 || s.spool != nil && s.spool.Len() > 0
}

// setGeneration returns the current generation of the cached user sets, or 0 if they may be too old (rule R6 in doc.go).
func (s *Service) setGeneration(epoch likes.Epoch) reactioncache.Generation {
	if !s.cacheTrusted() {
		return 0
	}
	return reactioncache.Generation(0).With(int64(epoch)).With(s.setRun.Load())
}

// inMemory returns an edge from its user's set or the in-process cache, whichever is newer. It reports false if the edge must
// be fetched. The set, if there is one, must answer for the item.
func (s *Service) inMemory(e likes.Edge, set reactioncache.Set, epoch likes.Epoch, now time.Time) (edge, bool) {
	cached, fresh := s.edges.Fresh(e, now)
	if set != "" {
		if inSet := edgeOf(set.Register(e), epoch); !olderEdge(inSet, cached) {
			return inSet, true
		}
	}
	return cached, fresh
}

// answerMissing fetches the edges that memory could not answer. It reads an edge again if a version token is newer.
func (s *Service) answerMissing(ctx context.Context, page *reactioncache.OwnPage, set reactioncache.Set, seen []likes.Version, strained bool, from *Reads) {
	// While the caches are strained, reads wait in the primary's queue.
	turn := fallback.Direct
	if strained {
		turn = fallback.TurnOfEdges(ctx, page.Missing, seen, s.justWritten)
	}

	for n, fetched := range s.fetchMissing(ctx, turn, set, page.Missing, seen, from) {
		e := page.Missing[n]
		m := s.answerFetched(e, fetched, from)
		if required, lost := s.requiredClock(seen, e); m.Clock < required {
			m = s.answerAtLeast(ctx, e, required, lost, from)
		}
		page.AnswerMissing(n, m)
	}
}

// justWritten reports whether this instance has made a write that other instances may not show yet.
func (s *Service) justWritten(e likes.Edge) bool {
	v, at, known := s.edges.Last(e)
	return known && v.own && time.Since(at) < s.contract.EdgeStaleness
}

// answerFetched builds the answer for a fetched edge. A newer state in the in-process cache or the spool takes precedence.
// If the fetch has failed, only the spool can answer.
func (s *Service) answerFetched(e likes.Edge, fetched localcache.Answer[edge], from *Reads) likes.Membership {
	if fetched.Err != nil {
		if spooled, ok := s.spooledEdge(e); ok {
			from.Stale++
			return s.withSpooled(e, spooled).answer()
		}
		from.Failed++
		return likes.Membership{Err: fetched.Err}
	}

	v := fetched.Value
	if v.stale {
		from.Stale++
	}
	if cached, ok := s.edges.Fresh(e, time.Now()); ok && v.Before(cached.CacheValue) {
		v = cached
	}
	return s.withSpooled(e, v).answer()
}

// requiredClock returns the minimum clock that the version tokens require of an edge, or 0 if the edge has no token.
// lost reports whether all of the edge's tokens are from an outdated epoch, so that their writes may never appear.
func (s *Service) requiredClock(seen []likes.Version, e likes.Edge) (required likes.Clock, lost bool) {
	lost = true
	for _, v := range seen {
		if v.Edge == e {
			required = max(required, v.Clock)
			lost = lost && v.Epoch != 0 && int64(v.Epoch) < s.epoch.Load()
		}
	}
	return required, lost
}

// answerAtLeast reads a state of the edge that has at least the required clock. It tries the spool, then Redis, then the
// primary. If even the primary is older, it returns ErrNotYet, unless the required write may be lost.
func (s *Service) answerAtLeast(ctx context.Context, e likes.Edge, required likes.Clock, lost bool, from *Reads) likes.Membership {
	if spooled, ok := s.spooledEdge(e); ok && likes.Clock(spooled.Version) >= required {
		from.Stale++
		return spooled.answer()
	}

	ctx, cancel := context.WithTimeout(ctx, s.timing.readTimeout)
	defer cancel()
	began := time.Now()
	keys := []likes.Edge{e}

	if s.cacheTrusted() && s.cache.Up() {
		entry := s.cache.Get(ctx, keys)[0]
		if s.edgeUsable(e, entry, began) && clockOf(entry.CacheValue) >= required {
			from.Hit++
			return s.edges.Offer(e, edge{CacheValue: entry.CacheValue}, began).answer()
		}
	}

	stored, err := s.storedEdges(ctx, fallback.Direct, keys)
	if err != nil {
		from.Failed++
		return likes.Membership{Err: likes.Errorf(likes.ErrNotYet, "no state as new as the version token can be read: %w", err)}
	}
	from.Miss++
	if stored[0].Version < int64(required) && !lost {
		return likes.Membership{Err: errNotYet(likes.Version{Edge: e, Clock: required})}
	}
	return s.withSpooled(e, s.edges.Truth(e, stored[0], began)).answer()
}

// withSpooled returns v, or a newer spooled operation, so that users see their own Accepted writes.
func (s *Service) withSpooled(e likes.Edge, v edge) edge {
	if spooled, ok := s.spooledEdge(e); ok && spooled.Version > v.Version {
		return spooled
	}
	return v
}

// spooledEdge returns the state that the edge's newest spooled operation requests, if there is such an operation.
func (s *Service) spooledEdge(e likes.Edge) (edge, bool) {
	if s.spool == nil {
		return edge{}, false
	}
	m, ok := s.spool.Latest(e)
	if !ok {
		return edge{}, false
	}

	v := edge{CacheValue: store.CacheValue{Version: int64(m.Fixed), N: liked(m.Op == likes.Set)}, stale: true}
	if m.Op == likes.Set && !m.LikedAt.IsZero() {
		v.since = m.LikedAt.UnixMicro()
	}
	return v, true
}
