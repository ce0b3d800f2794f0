package tier1

import (
	"context"
	"runtime"

	"likectl/pkg/coalesce"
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
	// The snapshot is taken after this instant, so "the count was this as of
	// then or later" is true.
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

// minReads is how many queries for counts begin at once on a small machine, so that one
// which hangs does not stop the others; on a larger one, as many as it has processors.
const minReads = 4

// sharedCounts reads counts for many callers in one query.
func sharedCounts(db Store) *coalesce.Reader[store.Key, store.CountRow] {
	return coalesce.New(max(minReads, runtime.GOMAXPROCS(0)), likes.MaxRead, func(ctx context.Context, keys []store.Key, out []store.CountRow) error {
		return store.ReadCounts(ctx, db, keys, out)
	})
}

// Has implements [likes.Service].
func (s *Service) Has(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version) []likes.Membership {
	return s.PageHas(ctx, []likes.Counter{c}, user, items, seen)
}

// PageHas implements [likes.PageReader].
func (s *Service) PageHas(ctx context.Context, counters []likes.Counter, user likes.UserID, items []likes.Item, _ []likes.Version) []likes.Membership {
	page, err := store.PageEdges(counters, user, items)
	out := make([]likes.Membership, len(counters)*len(items))
	rows := make([]likes.Register, len(out))
	if err == nil {
		err = store.ReadRegisters(ctx, s.store, page, rows)
	}
	for i, r := range rows {
		switch {
		case err != nil:
			out[i].Err = err
		case r.Liked:
			out[i] = likes.Membership{Liked: true, Clock: r.Clock, LikedAt: r.LikedAt}
		default:
			out[i] = likes.Membership{Clock: r.Clock}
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
