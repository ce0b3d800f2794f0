package tier2

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/pkg/store"
	"likectl/tiers/internal/fallback"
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
	var from Reads
	var keys []likes.Edge
	var at []int
	epoch := likes.Epoch(s.epoch.Load())
	strained := s.strained()
	var set usersets.Set
	kind, read := &from.Near, false
	if len(counters) > 1 || len(items) >= s.timing.setItems {
		set, read = s.sets.Get(ctx, user, usersets.Terms{Generation: s.setGeneration(epoch), Strained: strained}, items)
	}
	if read {
		kind = &from.Miss
	} else if set != "" {
		kind = &from.Hit
	}
	now, open := time.Now(), ^near.RecentItems(0) // the items that the set alone does not answer
	if set != "" && len(seen) == 0 && (s.spool == nil || s.spool.Len() == 0) && s.current(store.CellValue{Epoch: epoch}) {
		set.Page(counters, items, out)
		open = s.edges.Recent(user, now)
	}
	for i := range len(counters) * len(items) {
		e := likes.Edge{Counter: counters[i/len(items)], Item: items[i%len(items)], User: user}
		if !open.Has(e.Item) {
			*kind++
			continue
		}
		after, lost := s.clockOfToken(seen, e)
		v, ok := s.inMemory(e, set, epoch, now)
		switch {
		case ok && s.current(v.CellValue) && clockOf(v.CellValue) >= after:
			out[i] = s.overlay(e, v).answer()
			*kind++
		case after != 0:
			out[i] = s.edgeAfter(ctx, e, after, lost, &from)
		default:
			keys, at = append(keys, e), append(at, i)
		}
	}
	if len(keys) > 0 {
		answers := make([]near.Answer[edge], len(keys))
		if strained {
			s.fetchEdges(ctx, fallback.TurnOfEdges(ctx, keys, seen, s.justWritten), keys, answers, &from)
			s.hooks.degraded(Edges, fallback.CountBusy(answers))
		} else {
			s.edgeFlights.Do(ctx, keys, answers, func(keys []likes.Edge, out []near.Answer[edge]) {
				s.fetchEdges(ctx, fallback.Direct, keys, out, &from)
			})
		}
		for i, a := range answers {
			out[at[i]] = s.edgeOf(keys[i], a, &from)
		}
	}
	s.hooks.read(Edges, from)
}

// justWritten reports whether this instance has made a write that others may not show yet.
func (s *Service) justWritten(e likes.Edge) bool {
	v, at, known := s.edges.Last(e)
	return known && v.own && time.Since(at) < s.contract.EdgeStaleness
}

// inMemory returns an edge from its user's set or the in-process cache, whichever is newer. It reports
// false if the edge must be fetched.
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

func (s *Service) readUserSets(ctx context.Context, users []likes.UserID, limit int) []usersets.Edges {
	return usersets.Read(ctx, s.setSource, s.primaryGuard.Do, users, limit)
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
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timing.readTimeout)
	defer cancel()
	began := time.Now()
	missing := make([]int, 0, len(keys))
	if len(keys) <= fewEdges && s.cacheTrusted() && s.cache.Up() {
		for i, v := range s.cache.Get(ctx, keys) {
			if s.edgeUsable(keys[i], v, began) {
				out[i].Value = s.edges.Offer(keys[i], edge{CellValue: v.CellValue}, began)
				from.Hit++
			} else {
				missing = append(missing, i)
			}
		}
	} else {
		for i := range keys {
			missing = append(missing, i)
		}
	}
	if len(missing) == 0 {
		return
	}
	began = time.Now()
	values, err := s.registers(ctx, turn, near.Pick(keys, missing))
	if err != nil {
		s.lastEdges(ctx, keys, missing, err, out)
		return
	}
	for n, i := range missing {
		out[i].Value = s.edges.Truth(keys[i], values[n], began)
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

// lastEdges returns the last known states while the primary is down. An unknown
// edge is an error, never "not liked". For a primary that is only busy, nothing but a replica stands in.
func (s *Service) lastEdges(ctx context.Context, keys []likes.Edge, missing []int, cause error, out []near.Answer[edge]) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timing.readTimeout) // the primary may have used it up
	defer cancel()
	replicated := s.replicaRegisters(ctx, keys, missing)
	if replicated == nil && errors.Is(cause, fallback.ErrBusy) {
		for _, i := range missing {
			out[i].Err = cause
		}
		return
	}
	ask := make([]store.CellKey, len(missing))
	for n, i := range missing {
		ask[n] = keys[i]
	}
	cached := s.cache.Get(ctx, ask)
	set := s.sets.Last(ctx, keys[0].User)
	for n, i := range missing {
		best, at, ok := s.edges.Last(keys[i])
		offer := func(v edge) {
			if !ok || best.Before(v.CellValue) {
				best, at, ok = v, time.Time{}, true
			}
		}
		if v := cached[n]; v.Err == nil && v.Present {
			offer(edge{CellValue: v.CellValue})
		}
		if replicated != nil {
			offer(replicated[n])
		}
		if set.Knows(keys[i].Item) {
			offer(edgeFrom(set.Register(keys[i]), likes.Epoch(s.epoch.Load())))
		}
		// A note in the set shows a write that this instance's memory, or an entry that is being updated, may lack.
		written := set != "" && !set.Knows(keys[i].Item)
		updated := cached[n].Err == nil && cached[n].Present && !cached[n].Marked
		outdated := written && !updated && !best.own && replicated == nil
		if !ok || outdated {
			out[i].Err = likes.Errorf(likes.ErrUnavailable, "whether the user likes %v is not known while the database is down: %w", keys[i].Item, cause)
			continue
		}
		s.edges.Offer(keys[i], best, at) // keep the edge as a stale fallback, in case Redis fails too
		best.stale = true
		out[i].Value = best
	}
}

func (s *Service) replicaRegisters(ctx context.Context, keys []likes.Edge, missing []int) []edge {
	if s.replica == nil {
		return nil
	}
	rows := make([]likes.Register, len(missing))
	if store.ReadRegisters(ctx, s.replica, near.Pick(keys, missing), rows) != nil {
		return nil
	}
	return edgesOf(rows, likes.Epoch(s.epoch.Load())) // use the cache's epoch, so that the newest clock wins
}
