package tier1

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Feed returns a reader for one request. When it reads counts, the same statement also reads the user's edges to the
// items, and the next PageHas for them needs none.
func (s *Service) Feed(user likes.UserID, items []likes.Item) likes.PageReader {
	return &feed{Service: s, user: user, items: items}
}

type feed struct {
	*Service
	user  likes.UserID
	items []likes.Item
	edges []store.PageEdge
	read  bool
}

func (f *feed) PageCounts(ctx context.Context, counters []likes.Counter, items []likes.Item, seen []likes.Version, out []likes.Count) {
	if !f.indexedByItem(ctx) {
		f.Service.PageCounts(ctx, counters, items, seen, out)
	} else if likes.ValidCountsPage(counters, items, out) {
		q := store.PageQuery{CountsOf: items, User: f.user, EdgesOf: f.items, SkipClocks: true}
		f.edges, f.read = f.countsByItem(ctx, counters, q, out)
	}
}

func (f *feed) PageHas(ctx context.Context, counters []likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version, out []likes.Membership) {
	if !f.read || user != f.user || !slices.Equal(items, f.items) {
		f.Service.PageHas(ctx, counters, user, items, seen, out)
	} else if f.read = false; likes.ValidHasPage(counters, user, items, out) {
		fillMemberships(out, counters, f.edges, nil)
	}
}

func (s *Service) indexedByItem(ctx context.Context) bool {
	db, ok := s.store.(store.PageReader)
	return ok && db.IndexedByItem(ctx)
}

func (s *Service) readPage(ctx context.Context, q store.PageQuery) (store.PageResult, error) {
	var out [1]store.PageResult
	if len(q.CountsOf)+len(q.EdgesOf) == 0 {
		return out[0], nil
	}
	if max(len(q.CountsOf), len(q.EdgesOf)) > maxSharedPage {
		err := s.store.(store.PageReader).ReadPages(ctx, []*store.PageQuery{&q}, out[:]) //nolint:forcetypeassert // indexedByItem has checked it
		return out[0], err
	}
	q.CountsOf, q.EdgesOf = slices.Clone(q.CountsOf), slices.Clone(q.EdgesOf) // a shared read can outlast this caller
	err := s.pages.Read(ctx, []*store.PageQuery{&q}, out[:])
	return out[0], err
}

// countsByItem stores the counts of a query in out, and returns its edges.
func (s *Service) countsByItem(ctx context.Context, counters []likes.Counter, q store.PageQuery, out []likes.Count) (edges []store.PageEdge, ok bool) {
	zero := likes.Count{AsOf: s.clock.Time(), Source: likes.FromStore}
	page, err := s.readPage(ctx, q)
	if err != nil {
		zero, page = likes.Count{Err: err}, store.PageResult{}
	}
	for i := range out {
		out[i] = zero
	}
	for i, rows := range page.Counts {
		for _, row := range rows {
			for n, c := range counters {
				if count := &out[n*len(page.Counts)+i]; c == row.Counter {
					count.N, count.Version = row.N, row.Version
				}
			}
		}
	}
	return page.Edges, err == nil
}

func fillMemberships(out []likes.Membership, counters []likes.Counter, edges []store.PageEdge, err error) {
	for i := range out {
		out[i] = likes.Membership{Err: err}
	}
	for _, e := range edges {
		for n, c := range counters {
			if c == e.Counter && err == nil {
				out[n*len(out)/len(counters)+e.At] = membership(e.Register)
			}
		}
	}
}

func membership(r likes.Register) likes.Membership {
	if !r.Liked {
		return likes.Membership{Clock: r.Clock}
	}
	return likes.Membership{Liked: true, Clock: r.Clock, LikedAt: r.LikedAt}
}
