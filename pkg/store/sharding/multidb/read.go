package multidb

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Counts implements [store.Edges] with one query in each database that owns any of the items.
func (s *Store) Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error {
	s = s.pinned()
	return byItem(s, items, out, func(db Member, items []likes.Item, out []store.CountRow) error {
		return db.Counts(ctx, c, items, out)
	})
}

// Registers implements [store.Edges] with one query in each database that owns any of the items.
func (s *Store) Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	s = s.pinned()
	return byItem(s, items, out, func(db Member, items []likes.Item, out []likes.Register) error {
		return db.Registers(ctx, c, user, items, out)
	})
}

// byItem queries each item's database and returns the results in order.
func byItem[T any](s *Store, items []likes.Item, out []T, ask func(Member, []likes.Item, []T) error) error {
	parts := s.divide(len(items), func(i int) likes.Item { return items[i] })
	return s.readError(parts, runConcurrently(len(parts), func(i int) error {
		p := parts[i]
		some := make([]T, len(p.at))
		if err := ask(s.dbs[p.database], pick(p, items), some); err != nil {
			return err
		}
		put(p, some, out)
		return nil
	}))
}

// Likers implements [store.Edges] in the item's database.
func (s *Store) Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) ([]likes.Member, error) {
	return s.pinned().dbOf(item).Likers(ctx, c, item, after, limit)
}

// Now implements [store.Edges] by the clock of database 0.
func (s *Store) Now(ctx context.Context) (time.Time, error) { return s.dbs[0].Now(ctx) }

// State implements [store.DirtyLog] with one snapshot per database.
func (s *Store) State(ctx context.Context, keys []store.CacheKey, out []store.CacheValue) error {
	s = s.pinned()
	parts := s.divide(len(keys), func(i int) likes.Item { return keys[i].Item })
	return s.readError(parts, runConcurrently(len(parts), func(i int) error {
		p := parts[i]
		some := make([]store.CacheValue, len(p.at))
		if err := s.dbs[p.database].State(ctx, pick(p, keys), some); err != nil {
			return err
		}
		put(p, some, out)
		return nil
	}))
}
