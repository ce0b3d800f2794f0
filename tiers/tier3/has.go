package tier3

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/tiers/internal/fallback"
	"likectl/tiers/internal/reactioncache"
)

// Has implements [likes.Service]. It returns the state with the highest clock among recents, database, version tokens and
// spool. Recents cover operations that are in the log but not yet applied. The cache may have lost or missed them, so an
// answer is marked stale while the database lags too far.
func (s *Service) Has(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version) []likes.Membership {
	out := make([]likes.Membership, len(items))
	s.PageHas(ctx, []likes.Counter{c}, user, items, seen, out)
	return out
}

// PageHas implements [likes.PageReader]. It answers each edge from the first source that can: the user's cached set, the
// in-process cache, or a fetch of the stored edge and its recent operation (fetchedges.go).
func (s *Service) PageHas(ctx context.Context, counters []likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version, out []likes.Membership) {
	if !likes.ValidHasPage(counters, user, items, out) {
		return
	}
	s.feeds.Add(1)
	defer s.feeds.Add(-1)

	page := reactioncache.OwnPage{Counters: counters, User: user, Items: items, Out: out}
	state := s.cacheState()
	var set trustedSet
	if page.NeedsSet(s.timing.setItems) {
		set = s.userSet(ctx, user, items, state == cachesStrained)
	}

	// The set is final unless a version token or the spool may be newer.
	now := time.Now()
	if set.allCurrent() && !s.comparesClocks(seen) {
		set.settled = page.AnswerFromSet(set.Set, s.edges.Recent(user, now))
	}

	// Answer the other edges from memory. One that fails there, because a version token is newer, is fetched too.
	for i, e := range page.Open() {
		if v, ok := s.inMemory(e, &set, now); ok {
			if m := s.membership(ctx, e, v, seen); m.Err == nil {
				page.AnswerFromMemory(i, m)
				continue
			}
		}
		page.Miss(i, e)
	}

	var from Reads
	from.Local, from.Hit, from.Miss = page.Local(set.Set, set.read)
	if len(page.Missing) > 0 {
		s.answerMissing(ctx, &page, state, &set, seen, &from)
	}
	s.hooks.read(Edges, from)
}

// comparesClocks reports whether stored edges must be compared with version tokens or spooled operations.
func (s *Service) comparesClocks(seen []likes.Version) bool {
	return len(seen) > 0 || s.own.Spool != nil && s.own.Spool.Len() > 0
}

// answerMissing fetches the edges that memory could not answer. An edge that is proven absent keeps the set's answer.
func (s *Service) answerMissing(ctx context.Context, page *reactioncache.OwnPage, state cacheState, set *trustedSet, seen []likes.Version, from *Reads) {
	fetched := make([]localcache.Answer[edge], len(page.Missing))
	s.fetchMissing(ctx, state, set, seen, page.Missing, fetched)

	for n, e := range page.Missing {
		if set.provesAbsent(e.Item, &fetched[n]) {
			from.Miss++
			continue
		}
		page.AnswerMissing(n, s.answerFetched(ctx, e, fetched[n], seen, from))
	}
}

// maxFetchesInLag limits an instance's direct fetches for each database while the log has a backlog. The disks are then
// busy, and a longer queue for connections would only hold up the reads that every request needs, such as permissions.
const maxFetchesInLag = 8

// fetchMissing fetches edges in the way that suits the state of the caches. The worse that state is, the more of the reads
// wait in a queue; see [fallback.Turn].
func (s *Service) fetchMissing(ctx context.Context, state cacheState, set *trustedSet, seen []likes.Version, keys []likes.Edge, out []localcache.Answer[edge]) {
	if state == cachesLagging {
		if s.fetchesInLag.TryAcquire(1) {
			defer s.fetchesInLag.Release(1)
		} else {
			state = cachesStrained
		}
	}

	direct := edgeTerms{turn: fallback.Direct, recentsTurn: fallback.Direct}
	switch {
	case state == cachesStrained:
		// Queue the reads of both the databases and recents.
		turn := fallback.TurnOfEdges(ctx, keys, seen, s.justWritten)
		s.fetchEdges(ctx, edgeTerms{turn: turn, recentsTurn: turn, lenient: likes.IsLenient(ctx)}, set, keys, out)
		s.hooks.degraded(Edges, fallback.CountBusy(out))

	case state == cachesLagging:
		// Queue the reads of recents, which every page needs now, so that they are batched. No other caller may join the
		// fetch, since this one may be lenient.
		terms := edgeTerms{turn: fallback.Direct, recentsTurn: fallback.Wait}
		terms.lenient = likes.IsLenient(ctx) && !s.without.lenientInLag
		terms.skipsClocks = set.IsLong() && !s.comparesClocks(seen)
		s.fetchEdges(ctx, terms, set, keys, out)

	case set.IsMarker():
		// Fetch alone. One user's pages seldom overlap in time, so joining fetches would cost more than it saves.
		s.fetchEdges(ctx, direct, set, keys, out)

	default:
		// Join the running fetches of the same edges.
		s.edgeFlights.Do(ctx, keys, out, func(keys []likes.Edge, out []localcache.Answer[edge]) {
			s.fetchEdges(ctx, direct, set, keys, out)
		})
	}
}

// justWritten reports whether this instance knows of a write that other instances may not show yet.
func (s *Service) justWritten(e likes.Edge) bool {
	v, _, known := s.edges.Last(e)
	return known && s.Clock.Time().Sub(v.time()) < s.contract.EdgeStaleness
}

// answerFetched builds the answer for a fetched edge, and counts the read in from.
func (s *Service) answerFetched(ctx context.Context, e likes.Edge, fetched localcache.Answer[edge], seen []likes.Version, from *Reads) likes.Membership {
	// Prefer a newer state from the in-process cache, unless the user is erased.
	v := fetched.Value
	last, _, known := s.edges.Last(e)
	if known && fetched.Err == nil && last.Version > v.Version && !v.erased {
		last.stale = v.stale
		v = last
	}

	m := s.membership(ctx, e, v, seen)
	switch {
	case fetched.Err != nil && m.Clock == 0: // no source knows the edge
		from.Failed++
		return likes.Membership{Err: fetched.Err}
	case fetched.Err != nil || v.stale:
		from.Stale++
		m.Stale = m.Err == nil
	default:
		from.Miss++
	}
	return m
}

// membership builds the answer for an edge from its known state v and the user's pending writes.
//
// If a pending write should have been applied by now, membership asks the database whether the user was erased. The
// database drops the writes of such users.
func (s *Service) membership(ctx context.Context, e likes.Edge, v edge, seen []likes.Version) likes.Membership {
	m := s.withPendingWrites(e, v, seen)
	pending := m.Err == nil && int64(m.Clock) > v.Version
	overdue := pending && m.Clock.Time().Before(s.Clock.Time().Add(-s.timing.doubt))
	if !overdue {
		return m
	}

	ctx, cancel := context.WithTimeout(ctx, s.timing.readTimeout)
	defer cancel()
	if stored, err := s.edgeAt(ctx, e); err == nil && stored.Erased {
		return likes.Membership{}
	}
	return m
}

// withPendingWrites returns the edge's newest state among v, the spool and the version tokens. It returns ErrNotYet if a
// token is newest but does not say whether it was a like or an unlike.
func (s *Service) withPendingWrites(e likes.Edge, v edge, seen []likes.Version) likes.Membership {
	if spooled, ok := s.spooledEdge(e); ok && spooled.Version > v.Version {
		v = spooled
		v.stale = true
	}

	m := v.answer()
	var stateless likes.Version // the newest token without a state whose write may still arrive
	for _, version := range seen {
		if version.Edge != e || version.Clock <= m.Clock {
			continue
		}
		t := s.tokenOf(version)
		if t.hasState {
			m = likes.Membership{Liked: t.liked, Clock: t.Clock}
			continue
		}
		epoch := likes.Epoch(s.heartbeats[s.databaseOf(e.Item)].epoch.Load())
		if !t.lost(epoch) && t.Clock > stateless.Clock {
			stateless = version
		}
	}

	if stateless.Clock > m.Clock {
		return likes.Membership{Err: errNotYet(stateless)}
	}
	return m
}
