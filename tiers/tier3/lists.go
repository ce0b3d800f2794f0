package tier3

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
	"likectl/pkg/store/sharding/shard"
)

// Likers implements [likes.Service].
func (s *Service) Likers(ctx context.Context, c likes.Counter, item likes.Item, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	if err := s.checkLikers(ctx, c, item); err != nil {
		return nil, "", err
	}
	return listing.Likers(ctx, lister{s}, c, item, cur, limit)
}

// LikedBy implements [likes.Service].
func (s *Service) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	if err := s.checkLikes(ctx, c, user); err != nil {
		return nil, "", err
	}
	return listing.LikedBy(ctx, lister{s}, c, user, cur, limit)
}

// LatestLikers implements [listing.ByTime].
func (s *Service) LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	if err := s.checkLikers(ctx, c, items...); err != nil {
		return nil, err
	}
	if s.Stripes > 0 { // all databases use the same edge store
		return s.Databases[0].LatestLikers(ctx, c, items, after, limit)
	}

	owned := make([][]likes.Item, len(s.Databases))
	places := make([][]int, len(s.Databases))
	for i, item := range items {
		database := s.databaseOf(item)
		owned[database] = append(owned[database], item)
		places[database] = append(places[database], i)
	}

	pages := make([][]likes.Member, len(items))
	err := s.each(func(database int) error {
		if len(owned[database]) == 0 {
			return nil
		}
		return s.on(ctx, database, func(ctx context.Context, db Store) error {
			found, err := db.LatestLikers(ctx, c, owned[database], after, limit)
			for n, page := range found {
				pages[places[database][n]] = page
			}
			return err
		})
	})
	return pages, err
}

// LatestLikes implements [listing.ByTime]. It fails if a database is down, because a partial page would look complete.
func (s *Service) LatestLikes(ctx context.Context, c likes.Counter, user likes.UserID, of likes.ItemType, after likes.Member, limit int) ([]likes.Member, error) {
	if err := s.checkLikes(ctx, c, user); err != nil {
		return nil, err
	}
	if s.Stripes > 0 {
		return s.Databases[0].LatestLikes(ctx, c, user, of, after, limit)
	}

	pages := make([][]likes.Member, len(s.Databases))
	home := &s.slots.Map().Home
	err := s.each(func(database int) error {
		owns := func(item likes.Item) bool { return home.Database(item) == database }
		return s.on(ctx, database, func(ctx context.Context, db Store) (err error) {
			pages[database], err = listing.LatestOwned(after, limit, owns, func(after likes.Member) ([]likes.Member, error) {
				return db.LatestLikes(ctx, c, user, of, after, limit)
			})
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return listing.KeepNewest(nil, slices.Concat(pages...), after, limit), nil
}

// checkLikers checks the version tokens before the items' likers are listed, and marks a list that is late.
func (s *Service) checkLikers(ctx context.Context, c likes.Counter, items ...likes.Item) error {
	if err := s.arrived(ctx, func(e likes.Edge) bool { return e.Counter == c && slices.Contains(items, e.Item) }); err != nil {
		return err
	}
	for _, item := range items {
		if s.edgeLag(s.databaseOf(item), s.group(item)) > s.contract.CountStaleness {
			listing.Late(ctx)
		}
	}
	return nil
}

// checkLikes is like checkLikers, for a user's likes.
func (s *Service) checkLikes(ctx context.Context, c likes.Counter, user likes.UserID) error {
	if err := s.arrived(ctx, func(e likes.Edge) bool { return e.Counter == c && e.User == user }); err != nil {
		return err
	}
	home := &s.slots.Map().Home
	for database := range s.Databases {
		for g := range s.layout.Groups() {
			if s.layout.Holds(home, database, g) && s.edgeLag(database, g) > s.contract.CountStaleness {
				listing.Late(ctx)
			}
		}
	}
	return nil
}

// arrived checks the request's version tokens before a listing. It returns ErrNotYet if a token's operation affects the
// listing but has not been applied yet.
func (s *Service) arrived(ctx context.Context, of func(likes.Edge) bool) error {
	for _, v := range listing.Seen(ctx) {
		if v.Clock == 0 || !of(v.Edge) {
			continue
		}
		at, err := s.edgeAt(ctx, v.Edge)
		if err != nil {
			return err
		}
		t := s.tokenOf(v)
		if !at.Erased && at.Clock < v.Clock && at.Count.Offset() <= t.offset && !t.lost(at.Count.Version.Epoch) {
			return errNotYet(v)
		}
		c := s.databaseOf(v.Edge.Item)
		if edges := s.Databases[c].EdgeStore; edges != nil {
			if err := s.on(ctx, c, func(ctx context.Context, _ Store) error { return edges.FlushEdge(ctx, v.Edge) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// lister lists edges over all databases.
type lister struct{ s *Service }

// Likers asks the item's database.
func (l lister) Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) (page []likes.Member, err error) {
	err = l.s.on(ctx, l.s.databaseOf(item), func(ctx context.Context, db Store) error {
		page, err = db.Likers(ctx, c, item, after, limit)
		return err
	})
	return page, err
}

// LikedBy merges a page from each database. It fails if one is down, because a partial page would look complete.
func (l lister) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error) {
	if l.s.Stripes > 0 { // all databases use the same edge store
		return l.s.Databases[0].LikedBy(ctx, c, user, after, limit)
	}
	pages := make([][]likes.Member, len(l.s.Databases))
	home := &l.s.slots.Map().Home
	err := l.s.each(func(database int) error {
		return l.s.on(ctx, database, func(ctx context.Context, db Store) (err error) {
			pages[database], err = likedHere(ctx, db, home, database, c, user, after, limit)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	all := slices.Concat(pages...)
	slices.SortFunc(all, store.CompareLiked)
	return all[:min(len(all), limit)], nil
}

// likedHere returns a page of a user's likes from one database. It skips rows whose slots belong to another database.
func likedHere(ctx context.Context, db Store, home *shard.Map, database int, c likes.Counter, user likes.UserID, after likes.Item, limit int) (page []likes.Member, err error) {
	for {
		all, err := db.LikedBy(ctx, c, user, after, limit)
		if err != nil {
			return nil, err
		}
		for _, m := range all {
			after = m.Edge.Item
			if home.Database(after) == database {
				page = append(page, m)
			}
		}
		if len(all) < limit || len(page) >= limit {
			return page, nil
		}
	}
}
