package multidb

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
)

// LatestLikers implements [listing.ByTime] with one query in each database that owns any of the items.
func (s *Store) LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	pages := make([][]likes.Member, len(items))
	err := byItem(s.pinned(), items, pages, func(db Member, items []likes.Item, out [][]likes.Member) error {
		found, err := db.LatestLikers(ctx, c, items, after, limit)
		copy(out, found)
		return err
	})
	return pages, err
}

// LatestLikes implements [listing.ByTime] by merging a page of each database.
func (s *Store) LatestLikes(ctx context.Context, c likes.Counter, user likes.UserID, of likes.ItemType, after likes.Member, limit int) ([]likes.Member, error) {
	s = s.pinned()
	pages := make([][]likes.Member, len(s.dbs))
	err := s.forEachDB(func(n int, db Member) (err error) {
		owns := func(item likes.Item) bool { return s.owns(n, item) }
		pages[n], err = listing.LatestOwned(after, limit, owns, func(after likes.Member) ([]likes.Member, error) {
			return db.LatestLikes(ctx, c, user, of, after, limit)
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	return listing.KeepNewest(nil, slices.Concat(pages...), after, limit), nil
}
