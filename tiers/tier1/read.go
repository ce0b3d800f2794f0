package tier1

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/listing"
	"likectl/pkg/store"
)

// Reads go to the primary, so they include every acknowledged write. Version
// tokens are therefore always satisfied, and seen is ignored.

// Counts implements [likes.Service].
func (s *Service) Counts(ctx context.Context, c likes.Counter, items []likes.Item, seen []likes.Version) []likes.Count {
	return s.PageCounts(ctx, []likes.Counter{c}, items, seen)
}

// PageCounts implements [likes.PageReader].
func (s *Service) PageCounts(ctx context.Context, counters []likes.Counter, items []likes.Item, _ []likes.Version) []likes.Count {
	page, err := store.PageKeys(counters, items)
	out, rows := make([]likes.Count, len(counters)*len(items)), make([]store.CountRow, len(page))
	// Read the clock first, so that the snapshot is at least as new as asOf.
	asOf := s.clock.Time()
	if err == nil {
		err = s.counts.Read(ctx, page, rows)
	}
	for i := range out {
		if err != nil {
			out[i] = likes.Count{Err: err}
			continue
		}
		out[i] = likes.Count{N: rows[i].N, Version: rows[i].Version, AsOf: asOf, Source: likes.FromStore}
	}
	return out
}

// Has implements [likes.Service].
func (s *Service) Has(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version) []likes.Membership {
	return s.PageHas(ctx, []likes.Counter{c}, user, items, seen)
}

// PageHas implements [likes.PageReader].
func (s *Service) PageHas(ctx context.Context, counters []likes.Counter, user likes.UserID, items []likes.Item, _ []likes.Version) []likes.Membership {
	page, err := store.PageEdges(counters, user, items)
	out := make([]likes.Membership, len(counters)*len(items))
	var rows []likes.Register
	if err == nil {
		rows, err = s.readRegisters(ctx, page)
	}
	for i := range out {
		switch {
		case err != nil:
			out[i].Err = err
		case rows[i].Liked:
			out[i] = likes.Membership{Liked: true, Clock: rows[i].Clock, LikedAt: rows[i].LikedAt}
		default:
			out[i] = likes.Membership{Clock: rows[i].Clock}
		}
	}
	return out
}

// Likers implements [likes.Service].
func (s *Service) Likers(ctx context.Context, c likes.Counter, item likes.Item, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	return listing.Likers(ctx, s.store, c, item, cur, limit)
}

// LikedBy implements [likes.Service].
func (s *Service) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	return listing.LikedBy(ctx, s.store, c, user, cur, limit)
}
