package logtier

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/tiers/internal/fallback"
	"likectl/tiers/internal/ownedges"
)

// Has implements [likes.Service]. It returns the state with the highest clock
// among recents, database, version tokens and spool. Recents cover operations
// that are in the log but not yet applied. The cache may have lost or missed
// them, so an answer is marked stale while the database lags too far.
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
	s.feeds.Add(1)
	defer s.feeds.Add(-1)

	page := ownedges.Page{Counters: counters, User: user, Items: items, Out: out}
	state := s.cacheState()
	var set trustedSet
	if page.NeedsSet(s.timing.setItems) {
		set = s.userSet(ctx, user, items, state == cachesStrained)
	}

	// The set is final unless a version token or the spool may be newer.
	now := time.Now()
	nothingSpooled := s.own.Spool == nil || s.own.Spool.Len() == 0
	if set.allCurrent() && len(seen) == 0 && nothingSpooled {
		set.settled = page.AnswerFromSet(set.Set, s.edges.Recent(user, now))
	}

	for i, e := range page.Open() {
		if v, ok := s.inMemory(e, &set, now); ok {
			if m := s.checked(ctx, e, v, seen); m.Err == nil {
				page.AnswerFromMemory(i, m)
				continue
			}
		}
		page.Miss(i, e)
	}

	var from Reads
	from.Near, from.Hit, from.Miss = page.Local(set.Set, set.read)
	if len(page.Missing) > 0 {
		s.answerMissing(ctx, &page, state, &set, seen, &from)
	}
	s.hooks.read(Edges, from)
}

// answerMissing fetches the edges that memory could not answer. An edge that is proven absent keeps the set's answer.
func (s *Service) answerMissing(ctx context.Context, page *ownedges.Page, state cacheState, set *trustedSet, seen []likes.Version, from *Reads) {
	fetched := make([]near.Answer[edge], len(page.Missing))
	s.readEdges(ctx, state, set, seen, page.Missing, fetched)

	for n, e := range page.Missing {
		if set.provesAbsent(e.Item, &fetched[n]) {
			from.Miss++
			continue
		}
		page.AnswerMissing(n, s.answerEdge(ctx, e, fetched[n], seen, from))
	}
}

// maxFetchesInLag limits an instance's direct fetches for each database while the log has a backlog. The disks are then
// busy, and a longer queue for connections would only hold up the reads that every request needs, such as permissions.
const maxFetchesInLag = 8

// readEdges reads the edges that memory and the user's set do not answer, in the way that suits the state of the caches.
func (s *Service) readEdges(ctx context.Context, state cacheState, set *trustedSet, seen []likes.Version, keys []likes.Edge, out []near.Answer[edge]) {
	if state == cachesLagging && !s.fetchesInLag.TryAcquire(1) {
		state = cachesStrained
	}

	direct := edgeTerms{turn: fallback.Direct, recentsTurn: fallback.Direct}
	switch {
	case state == cachesStrained:
		turn := fallback.TurnOfEdges(ctx, keys, seen, s.justWritten)
		s.fetchEdges(ctx, edgeTerms{turn: turn, recentsTurn: turn, lenient: likes.IsLenient(ctx)}, set, keys, out)
		s.hooks.degraded(Edges, fallback.CountBusy(out))
	case state == cachesLagging:
		// Every page needs recents now, so pages share those reads. A fetch is not shared, since its caller may be lenient.
		defer s.fetchesInLag.Release(1)
		lenient := likes.IsLenient(ctx) && !s.without.lenientInLag
		s.fetchEdges(ctx, edgeTerms{turn: fallback.Direct, recentsTurn: fallback.Wait, lenient: lenient}, set, keys, out)
	case set.IsMarker(): // one user's pages seldom overlap in time, so sharing would cost more than it saves
		s.fetchEdges(ctx, direct, set, keys, out)
	default:
		s.edgeFlights.Do(ctx, keys, out, func(keys []likes.Edge, out []near.Answer[edge]) {
			s.fetchEdges(ctx, direct, set, keys, out)
		})
	}
}

// justWritten reports whether this instance knows of a write that others may not show yet.
func (s *Service) justWritten(e likes.Edge) bool {
	v, _, known := s.edges.Last(e)
	return known && s.Clock.Time().Sub(v.time()) < s.contract.EdgeStaleness
}

// answerEdge returns the fetched state of an edge, unless this process knows a newer state.
func (s *Service) answerEdge(ctx context.Context, e likes.Edge, a near.Answer[edge], seen []likes.Version, from *Reads) likes.Membership {
	if v, _, ok := s.edges.Last(e); ok && a.Err == nil && a.Value.Version < v.Version && !a.Value.erased {
		v.stale = a.Value.stale
		a.Value = v
	}
	m := s.checked(ctx, e, a.Value, seen)
	switch {
	case a.Err != nil && m.Clock == 0: // no source knows the edge
		from.Failed++
		return likes.Membership{Err: a.Err}
	case a.Err != nil || a.Value.stale:
		from.Stale++
		m.Stale = m.Err == nil
	default:
		from.Miss++
	}
	return m
}

// checked is like [Service.overlaid], but also detects erased users. The database drops the operations of such users. So
// if an old operation from the spool or a version token is still unapplied, checked asks the database whether the user
// was erased.
func (s *Service) checked(ctx context.Context, e likes.Edge, v edge, seen []likes.Version) likes.Membership {
	m := s.overlaid(e, v, seen)
	if m.Err != nil || int64(m.Clock) <= v.Version || !m.Clock.Time().Before(s.Clock.Time().Add(-s.timing.doubt)) {
		return m
	}
	ctx, cancel := context.WithTimeout(ctx, s.timing.readTimeout)
	defer cancel()
	if at, err := s.edgeAt(ctx, e); err == nil && at.Erased {
		return likes.Membership{}
	}
	return m
}

// overlaid returns the edge's newest state among v, the spool and the version tokens. It returns ErrNotYet if a token
// is newest but does not say whether it was a like or an unlike.
func (s *Service) overlaid(e likes.Edge, v edge, seen []likes.Version) likes.Membership {
	if w, ok := s.waiting(e); ok && w.Version > v.Version {
		w.stale = true
		v = w
	}
	m, silent := v.answer(), likes.Version{}
	for _, version := range seen {
		if version.Edge != e || version.Clock <= m.Clock {
			continue
		}
		switch t := s.tokenOf(version); {
		case t.hasState:
			m = likes.Membership{Liked: t.liked, Clock: t.Clock}
		case !t.lost(likes.Epoch(s.beats[s.cluster(e.Item)].epoch.Load())) && t.Clock > silent.Clock:
			silent = version
		}
	}
	if silent.Clock > m.Clock {
		return likes.Membership{Err: errNotYet(silent)}
	}
	return m
}
