package tier1

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
)

// Reads go to the primary, so they include every acknowledged write. Version
// tokens are therefore always satisfied, and seen is ignored.

// Counts implements [likes.Service].
func (s *Service) Counts(ctx context.Context, c likes.Counter, items []likes.Item, seen []likes.Version) []likes.Count {
	out := make([]likes.Count, len(items))
	s.PageCounts(ctx, []likes.Counter{c}, items, seen, out)
	return out
}

// PageCounts implements [likes.PageReader].
func (s *Service) PageCounts(ctx context.Context, counters []likes.Counter, items []likes.Item, _ []likes.Version, out []likes.Count) {
	if !likes.ValidCountsPage(counters, items, out) {
		return
	}
	wholeItems := len(counters) > 1 || s.inMemory
	if wholeItems && s.indexedByItem(ctx) {
		s.countsByItem(ctx, counters, store.PageQuery{CountsOf: items}, out)
		return
	}
	// Read the clock first, so that the snapshot is at least as new as asOf.
	asOf := s.clock.Time()
	rows := make([][]store.CountRow, len(items))
	err := s.counts.Read(ctx, itemKeys(counters, items), rows)
	for n := range counters {
		for i, row := range rows {
			if count := &out[n*len(items)+i]; err != nil {
				*count = likes.Count{Err: err}
			} else {
				*count = likes.Count{N: row[n].N, Version: row[n].Version, AsOf: asOf, Source: likes.FromStore}
			}
		}
	}
}

// Has implements [likes.Service].
func (s *Service) Has(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version) []likes.Membership {
	out := make([]likes.Membership, len(items))
	s.PageHas(ctx, []likes.Counter{c}, user, items, seen, out)
	return out
}

// PageHas implements [likes.PageReader].
func (s *Service) PageHas(ctx context.Context, counters []likes.Counter, user likes.UserID, items []likes.Item, _ []likes.Version, out []likes.Membership) {
	if !likes.ValidHasPage(counters, user, items, out) {
		return
	}
	if s.indexedByItem(ctx) {
		page, err := s.readPage(ctx, store.PageQuery{User: user, EdgesOf: items})
		fillMemberships(out, counters, page.Edges, err)
		return
	}
	rows, err := s.readRegisters(ctx, store.PageEdges(counters, user, items))
	for i := range out {
		if out[i] = (likes.Membership{Err: err}); err == nil {
			out[i] = membership(rows[i])
		}
	}
}

// Likers implements [likes.Service].
func (s *Service) Likers(ctx context.Context, c likes.Counter, item likes.Item, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	return listing.Likers(ctx, s.store, c, item, cur, limit)
}

// LikedBy implements [likes.Service].
func (s *Service) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	return listing.LikedBy(ctx, s.store, c, user, cur, limit)
}

// LatestLikers implements [listing.ByTime].
func (s *Service) LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	return s.store.LatestLikers(ctx, c, items, after, limit)
}

// LatestLikes implements [listing.ByTime].
func (s *Service) LatestLikes(ctx context.Context, c likes.Counter, user likes.UserID, of likes.ItemType, after likes.Member, limit int) ([]likes.Member, error) {
	return s.store.LatestLikes(ctx, c, user, of, after, limit)
}
