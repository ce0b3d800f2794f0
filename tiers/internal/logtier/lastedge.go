package logtier

import (
	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/tiers/internal/usersets"
)

// lastEdge returns the last known state of an edge while its database is down. If no reliable state is known, it returns
// an error, never "not liked".
func (f *edgeFetch) lastEdge(i int, recent edge, set usersets.Set) near.Answer[edge] {
	e := f.keys[i]
	stored := edgeOf(set.Register(e))
	if stored.Version > recent.Version && !recent.erased {
		recent = stored
	}
	outdated := !f.inRecents(i) && f.mayLackWrite(i, set)
	overtaken := recent.N == 0 && f.mayBeOvertaken(e, recent)
	if recent.Version == 0 || outdated || overtaken {
		return near.Answer[edge]{Err: likes.Errorf(likes.ErrUnavailable, "whether the user likes %v is not known while its database is down: %w", e.Item, f.out[i].Err)}
	}
	recent.stale = true
	return near.Answer[edge]{Value: recent}
}

// mayLackWrite reports whether the database may have a write that neither the user's set nor this instance's memory has.
// Memory can be of any age. A set without the edge proves nothing, since it may leave out the database that is down.
func (f *edgeFetch) mayLackWrite(i int, set usersets.Set) bool {
	e := f.keys[i]
	_, known, _ := f.edges.Last(e)
	if set.Noted(e.Item) || set.MayHideWrite(e.Item, known) {
		return true
	}
	inSet := set.Register(e).Clock != 0
	if inSet || set.HasNotesSince(known) {
		return false
	}
	applied := f.began.Add(-f.lags[i])
	return applied.Sub(known) > f.contract.EdgeStaleness
}

// mayBeOvertaken reports whether a write from another region may have been applied after the operation
// v. Such writes never appear in recents.
func (s *Service) mayBeOvertaken(e likes.Edge, v edge) bool {
	applied := s.beats[s.cluster(e.Item)].applied[s.partition(e)].Load()
	return s.own.RegionName != "" && (applied == nil || v.time().Add(s.timing.doubt).UnixMicro() < applied.at)
}
