package tier3

import (
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/tiers/internal/reactioncache"
)

// lastEdge returns the last known state of an edge while its database is down. If no reliable state is known, it returns
// an error, never "not liked".
func (f *edgeFetch) lastEdge(i int, recent edge, set reactioncache.Set) localcache.Answer[edge] {
	e := f.keys[i]
	stored := edgeOf(set.Register(e))
	if stored.Version > recent.Version && !recent.erased {
		recent = stored
	}

	_, remembered, _ := f.edges.Last(e)
	last := reactioncache.LastKnown{Confirmed: f.inRecents(i), At: remembered, Unwatched: f.isUnwatched(i, set, remembered)}
	overtaken := recent.N == 0 && f.mayBeOvertaken(e, recent)
	if recent.Version == 0 || last.Outdated(set, e.Item) || overtaken {
		return localcache.Answer[edge]{Err: reactioncache.UnknownReaction(e.Item, f.out[i].Err)}
	}

	recent.stale = true
	return localcache.Answer[edge]{Value: recent}
}

// isUnwatched reports whether the database may have applied a write since the edge was remembered, without a trace in the
// user's set. A set without the edge proves nothing, since it may leave out the database that is down.
func (f *edgeFetch) isUnwatched(i int, set reactioncache.Set, remembered time.Time) bool {
	inSet := set.Register(f.keys[i]).Clock != 0
	if inSet || set.HasNotesSince(remembered) {
		return false
	}
	applied := f.began.Add(-f.lags[i])
	return applied.Sub(remembered) > f.contract.EdgeStaleness
}

// mayBeOvertaken reports whether a write from another region may have been applied after the operation
// v. Such writes never appear in recents.
func (s *Service) mayBeOvertaken(e likes.Edge, v edge) bool {
	applied := s.heartbeats[s.databaseOf(e.Item)].applied[s.partition(e)].Load()
	return s.own.RegionName != "" && (applied == nil || v.time().Add(s.timing.doubt).UnixMicro() < applied.at)
}
