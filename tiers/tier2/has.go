package tier2

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/pkg/store"
	"likectl/tiers/internal/fallback"
	"likectl/tiers/internal/ownedges"
	"likectl/tiers/internal/usersets"
)

// Has implements [likes.Service]. It tries the in-process cache or the user's
// set, then recently written entries in Redis, then the primary. Newer
// operations in this instance's spool override the result.
func (s *Service) Has(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version) []likes.Membership {
	out := make([]likes.Membership, len(items))
	s.PageHas(ctx, []likes.Counter{c}, user, items, seen, out)
	return out
}

// PageHas implements [likes.PageReader].
func (s *Service) PageHas(ctx context.Context, counters []likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version, out []likes.Membership) {
	if !likes.ValidHasPage(counters, user, items, out) {
		return
	}
	page := ownedges.Page{Counters: counters, User: user, Items: items, Out: out}
	epoch := likes.Epoch(s.epoch.Load())
	strained := s.strained()

	var set usersets.Set
	var loaded bool
	if page.NeedsSet(s.timing.setItems) {
		set, loaded = s.sets.Get(ctx, user, usersets.Terms{Generation: s.setGeneration(epoch), Strained: strained}, items)
	}

	// The set is final unless a version token or the spool may be newer.
	now := time.Now()
	nothingSpooled := s.spool == nil || s.spool.Len() == 0
	if set != "" && len(seen) == 0 && nothingSpooled && s.current(store.CellValue{Epoch: epoch}) {
		page.AnswerFromSet(set, s.edges.Recent(user, now))
	}

	var from Reads
	for i, e := range page.Open() {
		if set != "" && !set.Answers(e.Item) {
			page.Miss(i, e)
			continue
		}
		after, lost := s.clockOfToken(seen, e)
		v, ok := s.inMemory(e, set, epoch, now)
		switch {
		case ok && s.current(v.CellValue) && clockOf(v.CellValue) >= after:
			page.AnswerFromMemory(i, s.overlay(e, v).answer())
		case after != 0:
			out[i] = s.edgeAfter(ctx, e, after, lost, &from)
		default:
			page.Miss(i, e)
		}
	}

	if len(page.Missing) > 0 {
		s.answerMissing(ctx, &page, set, seen, strained, &from)
	}

	memory, redis, database := page.Local(set, loaded)
	from.Near += memory
	from.Hit += redis
	from.Miss += database
	s.hooks.read(Edges, from)
}

// answerMissing fetches the edges that memory could not answer. It reads an edge again if a version token is newer.
func (s *Service) answerMissing(ctx context.Context, page *ownedges.Page, set usersets.Set, seen []likes.Version, strained bool, from *Reads) {
	turn := fallback.Direct
	if strained {
		turn = fallback.TurnOfEdges(ctx, page.Missing, seen, s.justWritten)
	}

	for n, fetched := range s.lookUp(ctx, turn, set, page.Missing, from) {
		e := page.Missing[n]
		m := s.edgeOf(e, fetched, from)
		if after, lost := s.clockOfToken(seen, e); m.Clock < after {
			m = s.edgeAfter(ctx, e, after, lost, from)
		}
		page.AnswerMissing(n, m)
	}
}

// lookUp fetches the edges that memory cannot answer. A set shows another instance's like at once, so the edges that it leaves
// open come from the primary: a cache entry or a running fetch may be older than that like.
func (s *Service) lookUp(ctx context.Context, turn fallback.Turn, set usersets.Set, keys []likes.Edge, from *Reads) []near.Answer[edge] {
	answers := make([]near.Answer[edge], len(keys))
	switch {
	case set != "":
		s.fetchStored(ctx, turn, keys, answers, from)
	case turn != fallback.Direct:
		s.fetchEdges(ctx, turn, keys, answers, from)
	default:
		s.edgeFlights.Do(ctx, keys, answers, func(keys []likes.Edge, out []near.Answer[edge]) { s.fetchEdges(ctx, turn, keys, out, from) })
	}
	if turn != fallback.Direct {
		s.hooks.degraded(Edges, fallback.CountBusy(answers))
	}
	return answers
}

// justWritten reports whether this instance has made a write that others may not show yet.
func (s *Service) justWritten(e likes.Edge) bool {
	v, at, known := s.edges.Last(e)
	return known && v.own && time.Since(at) < s.contract.EdgeStaleness
}

// inMemory returns an edge from its user's set or the in-process cache, whichever is newer. It reports
// false if the edge must be fetched. The set, if there is one, must answer for the item.
func (s *Service) inMemory(e likes.Edge, set usersets.Set, epoch likes.Epoch, now time.Time) (edge, bool) {
	v, fresh := s.edges.Fresh(e, now)
	if set != "" {
		if stored := edgeFrom(set.Register(e), epoch); !olderEdge(stored, v) {
			return stored, true
		}
	}
	return v, fresh
}

// setGeneration returns the current generation of the cached user sets, or 0 if they may be too old (rule R6 in doc.go).
func (s *Service) setGeneration(epoch likes.Epoch) usersets.Generation {
	if !s.cacheTrusted() {
		return 0
	}
	return usersets.Generation(0).With(int64(epoch)).With(s.setRun.Load())
}

func (s *Service) readEdges(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	return s.primaryGuard.Do(ctx, func(ctx context.Context) error { return fallback.ReadEdges(ctx, s.edgeReader, edges, out) })
}

// edgeOf returns the fetched state, or a newer one from the in-process cache or
// the spool.
func (s *Service) edgeOf(e likes.Edge, a near.Answer[edge], from *Reads) likes.Membership {
	if a.Err != nil {
		if m, ok := s.latest(e); ok {
			from.Stale++
			return s.overlay(e, m).answer()
		}
		from.Failed++
		return likes.Membership{Err: a.Err}
	}
	if a.Value.stale {
		from.Stale++
	}
	if v, ok := s.edges.Fresh(e, time.Now()); ok && a.Value.Before(v.CellValue) {
		a.Value = v
	}
	return s.overlay(e, a.Value).answer()
}

// clockOfToken returns the minimum clock that the version tokens require of an edge, or 0 if the edge has no token.
// lost reports whether all of the edge's tokens are from an outdated epoch.
func (s *Service) clockOfToken(seen []likes.Version, e likes.Edge) (after likes.Clock, lost bool) {
	lost = true
	for _, v := range seen {
		if v.Edge == e {
			after = max(after, v.Clock)
			lost = lost && v.Epoch != 0 && int64(v.Epoch) < s.epoch.Load()
		}
	}
	return after, lost
}

// latest returns the state that the edge's newest spooled operation requests, if there is such an operation.
func (s *Service) latest(e likes.Edge) (edge, bool) {
	if s.spool == nil {
		return edge{}, false
	}
	m, ok := s.spool.Latest(e)
	if !ok {
		return edge{}, false
	}
	v := edge{CellValue: store.CellValue{Version: int64(m.Fixed), N: liked(m.Op == likes.Set)}, stale: true}
	if m.Op == likes.Set && !m.LikedAt.IsZero() {
		v.since = m.LikedAt.UnixMicro()
	}
	return v, true
}

// overlay returns v, or a newer spooled operation, so that users see their own
// Accepted writes.
func (s *Service) overlay(e likes.Edge, v edge) edge {
	if m, ok := s.latest(e); ok && m.Version > v.Version {
		return m
	}
	return v
}

// fetchEdges reads edges from Redis, and falls back to the primary for entries that are missing or being written. Redis
// has only recently written edges, so a read of many edges would nearly always need the primary too. Such a read skips
// Redis.
func (s *Service) fetchEdges(ctx context.Context, turn fallback.Turn, keys []likes.Edge, out []near.Answer[edge], from *Reads) {
	if len(keys) > fewEdges || !s.cacheTrusted() || !s.cache.Up() {
		s.fetchStored(ctx, turn, keys, out, from)
		return
	}
	began := time.Now()
	var missing []int
	for i, v := range s.cache.Get(context.WithoutCancel(ctx), keys) { // the cache has its own timeout
		if s.edgeUsable(keys[i], v, began) {
			out[i].Value = s.edges.Offer(keys[i], edge{CellValue: v.CellValue}, began)
			from.Hit++
		} else {
			missing = append(missing, i)
		}
	}
	if len(missing) == 0 {
		return
	}
	stored := make([]near.Answer[edge], len(missing))
	s.fetchStored(ctx, turn, near.Pick(keys, missing), stored, from)
	for n, i := range missing {
		out[i] = stored[n]
	}
}

// fetchStored reads edges from the primary or, if that fails, returns their last known states.
func (s *Service) fetchStored(ctx context.Context, turn fallback.Turn, keys []likes.Edge, out []near.Answer[edge], from *Reads) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timing.readTimeout)
	defer cancel()
	began := time.Now()
	values, err := s.registers(ctx, turn, keys)
	if err != nil {
		s.lastEdges(ctx, keys, err, out)
		return
	}
	for i, v := range values {
		out[i].Value = s.edges.Truth(keys[i], v, began)
		from.Miss++
	}
}

// edgeUsable reports whether an edge's cache entry, read at the given time,
// is usable. An edge from before the set generation may have been edited by hand since.
func (s *Service) edgeUsable(e likes.Edge, v store.Cell, at time.Time) bool {
	return v.Err == nil && v.Present && !v.Marked && s.current(v.CellValue) &&
		clockOf(v.CellValue).Time().UnixMicro() > s.setRun.Load() && !s.edges.Disputes(e, edge{CellValue: v.CellValue}, at)
}

// registers reads one user's edges from the primary. It labels them with the epoch known before the query, so that the
// label is never newer than the data.
func (s *Service) registers(ctx context.Context, turn fallback.Turn, keys []likes.Edge) ([]edge, error) {
	rows := make([]likes.Register, len(keys))
	epoch := likes.Epoch(s.epoch.Load())
	if err := s.edgeReads.Read(ctx, turn, keys, rows); err != nil {
		return nil, err
	}
	return edgesOf(rows, epoch), nil
}

func edgesOf(rows []likes.Register, epoch likes.Epoch) []edge {
	values := make([]edge, len(rows))
	for i, r := range rows {
		values[i] = edgeFrom(r, epoch)
	}
	return values
}

func edgeFrom(r likes.Register, epoch likes.Epoch) edge {
	v := edge{CellValue: store.CellValue{Epoch: epoch, Version: int64(r.Clock), N: liked(r.Liked)}}
	if r.Liked {
		v.since = r.LikedAt.UnixMicro()
	}
	return v
}

// edgeAfter reads an edge's state that is at least as new as the timestamp from a version token. It tries the spool, then
// Redis, then the primary.
func (s *Service) edgeAfter(ctx context.Context, e likes.Edge, after likes.Clock, lost bool, from *Reads) likes.Membership {
	if v, ok := s.latest(e); ok && likes.Clock(v.Version) >= after {
		from.Stale++
		return v.answer()
	}
	ctx, cancel := context.WithTimeout(ctx, s.timing.readTimeout)
	defer cancel()
	began := time.Now()
	keys := []likes.Edge{e}
	if s.cacheTrusted() && s.cache.Up() {
		v := s.cache.Get(ctx, keys)[0]
		if s.edgeUsable(e, v, began) && clockOf(v.CellValue) >= after {
			from.Hit++
			return s.edges.Offer(e, edge{CellValue: v.CellValue}, began).answer()
		}
	}
	values, err := s.registers(ctx, fallback.Direct, keys)
	if err != nil {
		from.Failed++
		return likes.Membership{Err: likes.Errorf(likes.ErrNotYet, "no state as new as the version token can be read: %w", err)}
	}
	from.Miss++
	if values[0].Version < int64(after) && !lost {
		return likes.Membership{Err: errNotYet(likes.Version{Edge: e, Clock: after})}
	}
	return s.overlay(e, s.edges.Truth(e, values[0], began)).answer()
}
