package tier1

import (
	"context"
	"runtime"

	"likectl/pkg/coalesce"
	"likectl/pkg/likes"
	"likectl/pkg/listing"
	"likectl/pkg/store"
)

// Reads go to the database that commits, so they include every operation that
// was answered before they began. That is more than any version token asks for:
// the tokens in seen need no look.

// Counts implements [likes.Service].
func (s *Service) Counts(ctx context.Context, c likes.Counter, items []likes.Item, _ []likes.Version) []likes.Count {
	out := make([]likes.Count, len(items))
	rows := make([]store.CountRow, len(items))
	err := likes.CheckCounts(c, items)
	// The snapshot is taken after this instant, so "the count was this as of
	// then or later" is true.
	asOf := s.clock.Time()
	if err == nil {
		err = s.countsOf(c).Read(ctx, items, rows)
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

// countReader reads the counts of one counter, for many callers in one query.
type countReader = coalesce.Reader[likes.Item, store.CountRow]

// minReads is how many queries for counts begin at once on a small machine, so that one
// which hangs does not stop the others; on a larger one, as many as it has processors.
const minReads = 4

func (s *Service) countsOf(c likes.Counter) *countReader {
	r, ok := s.counts.Load(c)
	if !ok {
		r, _ = s.counts.LoadOrStore(c, coalesce.New(max(minReads, runtime.GOMAXPROCS(0)), likes.MaxRead,
			func(ctx context.Context, items []likes.Item, out []store.CountRow) error {
				return s.store.Counts(ctx, c, items, out)
			}))
	}
	return r.(*countReader) //nolint:forcetypeassert // the map holds nothing else
}

// Has implements [likes.Service].
func (s *Service) Has(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, _ []likes.Version) []likes.Membership {
	out := make([]likes.Membership, len(items))
	rows := make([]likes.Register, len(items))
	err := likes.CheckHas(c, user, items)
	if err == nil {
		err = s.store.Registers(ctx, c, user, items, rows)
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
