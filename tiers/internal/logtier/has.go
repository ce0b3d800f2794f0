package logtier

import (
	"context"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/pkg/store"
	"likectl/tiers/internal/usersets"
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
	var from Reads
	var keys []likes.Edge
	var at []int
	var set usersets.Set
	kind, read := &from.Near, false
	if len(counters) > 1 || len(items) >= s.timing.setItems {
		set, read = s.sets.Get(ctx, user, s.setGeneration(), items)
	}
	if read {
		kind = &from.Miss
	} else if set != "" {
		kind = &from.Hit
	}
	now, open := time.Now(), ^near.RecentItems(0) // the items that the set alone does not answer
	if set != "" && len(seen) == 0 && (s.own.Spool == nil || s.own.Spool.Len() == 0) {
		set.Page(counters, items, out)
		open = s.edges.Recent(user, now)
	}
	for i := range len(counters) * len(items) {
		e := likes.Edge{Counter: counters[i/len(items)], Item: items[i%len(items)], User: user}
		if !open.Has(e.Item) {
			*kind++
			continue
		}
		if v, ok := s.inMemory(e, set, now); ok {
			if m := s.checked(ctx, e, v, seen); m.Err == nil {
				out[i] = m
				*kind++
				continue
			}
		}
		keys, at = append(keys, e), append(at, i)
	}
	if len(keys) > 0 {
		answers := make([]near.Answer[edge], len(keys))
		s.edgeFlights.Do(ctx, keys, answers, func(keys []likes.Edge, out []near.Answer[edge]) { s.fetchEdges(ctx, keys, out) })
		for i, a := range answers {
			out[at[i]] = s.answerEdge(ctx, keys[i], a, seen, &from)
		}
	}
	s.hooks.read(Edges, from)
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

// fetchEdges reads the databases and recents concurrently. It has its own
// timeout, because other callers may share the fetch.
func (s *Service) fetchEdges(ctx context.Context, keys []likes.Edge, out []near.Answer[edge]) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timing.readTimeout)
	defer cancel()
	began, cells := time.Now(), make([]store.Cell, len(keys))
	var rest sync.WaitGroup
	if s.CacheGuard.Up() {
		rest.Go(func() { s.recent(ctx, keys, cells) })
	}
	byCluster, lags := make([][]int, len(s.Clusters)), make([]time.Duration, len(keys))
	for i := range keys {
		c := s.cluster(keys[i].Item)
		byCluster[c], lags[i] = append(byCluster[c], i), s.edgeLag(c, s.group(keys[i].Item))
	}
	// The in-process cache must not keep an answer beyond the time at which its lag would make it stale.
	keep := func(i int) {
		out[i].Value = s.edges.Offer(keys[i], out[i].Value, began.Add(min(0, s.timing.blind-lags[i])))
		v := &out[i].Value
		v.stale = !v.erased && lags[i] > s.contract.EdgeStaleness && likes.Clock(v.Version).Time().UnixMicro() < s.bound()
		if v.stale && cells[i].Err != nil {
			out[i] = near.Answer[edge]{Err: errRecentsUnread(keys[i], cells[i].Err)}
		}
	}
	_ = s.each(func(cluster int) error { // each key has its own error
		if of := byCluster[cluster]; len(of) > 0 {
			s.registers(ctx, cluster, keys, of, out)
		}
		return nil
	})
	rest.Wait()
	doubtful, past := byCluster, s.Clock.Time().Add(-s.timing.doubt)
	for c := range doubtful {
		doubtful[c] = doubtful[c][:0]
	}
	lastSet := sync.OnceValue(func() usersets.Set { return s.sets.Last(context.WithoutCancel(ctx), keys[0].User) })
	for i := range keys {
		a, recent := &out[i], edge{}
		if v := &cells[i]; v.Err == nil && v.Present {
			recent.CellValue = v.CellValue
		}
		if last, _, ok := s.edges.Last(keys[i]); ok && last.Version >= recent.Version {
			recent = last
		}
		switch {
		case a.Err != nil:
			*a = s.lastEdge(keys[i], recent, lastSet(), a.Err)
		case recent.Version > a.Value.Version:
			if a.Value = recent; likes.Clock(recent.Version).Time().Before(past) {
				c := s.cluster(keys[i].Item)
				doubtful[c] = append(doubtful[c], i)
				continue
			}
			keep(i)
		default:
			keep(i)
		}
	}
	_ = s.each(func(cluster int) error {
		if of := doubtful[cluster]; len(of) > 0 {
			s.doubt(ctx, cluster, keys, of, out, began, keep)
		}
		return nil
	})
}

func errRecentsUnread(e likes.Edge, cause error) error {
	return likes.Errorf(likes.ErrUnavailable, "whether the user likes %v is not known, since its database is behind and the cache has failed: %w", e.Item, cause)
}

// doubt reads edges from the database again if the cache has an operation that the database should have applied by now.
// The aggregator may just be lagging, and the cached state is then kept. The cached state is discarded if the user is
// erased or the log has lost the record.
func (s *Service) doubt(ctx context.Context, cluster int, keys []likes.Edge, of []int, out []near.Answer[edge], began time.Time, keep func(int)) {
	edges, parts, rows := make([]likes.Edge, len(of)), make([]int, len(of)), make([]store.EdgeAt, len(of))
	seen := make([]freshness, len(of))
	for n, i := range of {
		edges[n], parts[n] = keys[i], s.partition(keys[i])
		seen[n] = s.databaseFreshness(cluster, s.group(keys[i].Item))
	}
	err := s.edgesAt(ctx, cluster, edges, parts, rows)
	for n, i := range of {
		switch {
		case err == nil && rows[n].Erased:
			out[i].Value = s.edges.Truth(keys[i], edge{erased: true}, began)
		case err == nil && lost(out[i].Value, &rows[n], s.beats[cluster].edited.Load(), s.asOf(seen[n], s.group(keys[i].Item), valueOf(rows[n].Count))):
			out[i].Value = s.edges.Truth(keys[i], edgeOf(rows[n].Register), began)
		default:
			keep(i)
		}
	}
}

// lost reports whether an operation that is in the cache will never be in the database. That is the case if the database
// has applied the log past the operation's time, and has since begun a new epoch or been edited.
func lost(recent edge, at *store.EdgeAt, edited, asOf int64) bool {
	made := likes.Clock(recent.Version).Time()
	return recent.Version > int64(at.Clock) && (recent.Epoch < at.Count.Version.Epoch || made.UnixMicro() < edited) &&
		made.Add(logged).UnixMicro() < asOf
}

// registers reads edges of one user from a database.
func (s *Service) registers(ctx context.Context, cluster int, keys []likes.Edge, of []int, out []near.Answer[edge]) {
	rows := make([]likes.Register, len(of))
	err := s.on(ctx, cluster, func(ctx context.Context, db Database) error {
		return store.ReadRegisters(ctx, db, near.Pick(keys, of), rows)
	})
	absent := s.absentDespite(ctx, err, cluster, keys, of)
	for n, i := range of {
		if out[i] = (near.Answer[edge]{Value: edgeOf(rows[n]), Err: err}); absent != nil && absent[n] {
			out[i] = near.Answer[edge]{} // the read failed, but the Bloom filter rules this edge out
		}
	}
}

// lastEdge returns the last known state of an edge while its database is down. If no reliable state is known, it returns
// an error, never "not liked".
func (s *Service) lastEdge(e likes.Edge, recent edge, set usersets.Set, cause error) near.Answer[edge] {
	if set.Knows(e.Item) && !recent.erased {
		if stored := edgeOf(set.Register(e)); stored.Version > recent.Version {
			recent = stored
		}
	}
	if recent.Version == 0 || recent.N == 0 && s.mayBeOvertaken(e, recent) {
		return near.Answer[edge]{Err: likes.Errorf(likes.ErrUnavailable, "whether the user likes %v is not known while its database is down: %w", e.Item, cause)}
	}
	recent.stale = true
	return near.Answer[edge]{Value: recent}
}

// mayBeOvertaken reports whether a write from another region may have been applied after the operation
// v. Such writes never appear in recents.
func (s *Service) mayBeOvertaken(e likes.Edge, v edge) bool {
	applied := s.beats[s.cluster(e.Item)].applied[s.partition(e)].Load()
	return s.own.RegionName != "" && (applied == nil || likes.Clock(v.Version).Time().Add(s.timing.doubt).UnixMicro() < applied.at)
}
