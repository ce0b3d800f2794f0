package writerules

import (
	"context"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// scan reads the liked edges of one counter, ordered by item and user.
type scan struct {
	walk func(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error)
	pace func(context.Context, int) error
	only likes.Item // the item to scan, or zero for all items
	next likes.Edge // position of the next page, or zero after the last page
	page []likes.Edge
}

// fill reads pages until s.page has an edge or the scan ends. It zeroes each edge's Counter field, so that edges from
// different scans can be compared.
func (s *scan) fill(ctx context.Context) error {
	counter := s.next.Counter
	inside := func(e likes.Edge) bool { return e.Counter == counter && (s.only == likes.Item{} || e.Item == s.only) }
	for len(s.page) == 0 && s.next != (likes.Edge{}) {
		var page store.EdgePage
		err := retry.Do(ctx, func() (err error) { page, err = s.walk(ctx, s.next, likes.MaxPage); return err })
		if err != nil {
			return err
		}
		for _, m := range page.Members {
			if inside(m.Edge) {
				s.page = append(s.page, likes.Edge{Item: m.Edge.Item, User: m.Edge.User})
			}
		}
		if s.next = page.Next; !inside(s.next) {
			s.next = likes.Edge{}
		}
		if err := s.pace(ctx, len(s.page)); err != nil {
			return err
		}
	}
	return nil
}

// eachShared calls f for each pair of item and user that appears in more than one scan.
func eachShared(ctx context.Context, scans []*scan, f func(likes.Edge) error) error {
	for {
		var least likes.Edge
		open, having := 0, 0
		for _, s := range scans {
			if err := s.fill(ctx); err != nil {
				return err
			}
			if len(s.page) > 0 {
				if open++; open == 1 || s.page[0].Compare(least) < 0 {
					least = s.page[0]
				}
			}
		}
		if open < 2 {
			return nil
		}
		for _, s := range scans {
			if len(s.page) > 0 && s.page[0] == least {
				s.page = s.page[1:]
				having++
			}
		}
		if having > 1 {
			if err := f(least); err != nil {
				return err
			}
		}
	}
}
