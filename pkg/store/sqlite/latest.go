package sqlite

import (
	"context"
	"database/sql/driver"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
)

const (
	// createByTime is no migration, because the release 73db2665 drops these indexes after a rollback.
	createByTime statement = `
		CREATE INDEX IF NOT EXISTS edges_by_time ON edges (counter, item_type, item_id, liked_at, user_id) WHERE liked = 1;
		CREATE INDEX IF NOT EXISTS registers_by_time ON registers (counter, item_type, item_id, liked_at, user_id) WHERE liked = 1 AND gone = 0`

	latestFirst = ofKey + " AND (liked_at, user_id) < (?4, ?5) ORDER BY liked_at DESC, user_id DESC LIMIT ?6"

	selectLatestEdges     statement = "SELECT user_id, liked_at FROM edges INDEXED BY edges_by_time WHERE liked = 1 AND" + latestFirst
	selectLatestRegisters statement = "SELECT user_id, liked_at FROM registers INDEXED BY registers_by_time WHERE liked = 1 AND gone = 0 AND" + latestFirst

	selectLatestLikes statement = `SELECT item_type, item_id, liked_at FROM edges INDEXED BY edges_by_user
		WHERE user_id = ? AND counter = ? AND item_type BETWEEN ? AND ? AND liked = 1 AND (liked_at, item_type, item_id) < (?, ?, ?)
		ORDER BY liked_at DESC, item_type DESC, item_id DESC LIMIT ?`
)

// LatestLikers implements [listing.ByTime].
func (s *Store) LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	return s.latestLikers(ctx, selectLatestEdges, c, items, after, limit)
}

// LatestLikers implements [store.Registers].
func (r registers) LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	return r.s.latestLikers(ctx, selectLatestRegisters, c, items, after, limit)
}

// latestLikers runs a prepared statement for each item. SQLite has no lateral join, and no round trip to save.
func (s *Store) latestLikers(ctx context.Context, st statement, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	pages := make([][]likes.Member, len(items))
	err := s.snapshot(ctx, "read the latest likers", func(r *conn) error {
		for i, item := range items {
			r.bindKey(store.Key{Counter: c, Item: item})
			r.bind(after.LikedAt.UnixMicro(), int64(after.Edge.User), int64(limit))
			err := r.query(ctx, st, 1, func(v []driver.Value) {
				e := likes.Edge{Counter: c, Item: item, User: likes.UserID(number(v[0]))}
				pages[i] = append(pages[i], likes.Member{Edge: e, LikedAt: instant(v[1])})
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return pages, err
}

// LatestLikes implements [listing.ByTime].
func (s *Store) LatestLikes(ctx context.Context, c likes.Counter, user likes.UserID, of likes.ItemType, after likes.Member, limit int) ([]likes.Member, error) {
	member := func(v []driver.Value) likes.Member {
		item := likes.Item{Type: likes.ItemType(number(v[0])), ID: likes.ItemID(number(v[1]))}
		return likes.Member{Edge: likes.Edge{Counter: c, Item: item, User: user}, LikedAt: instant(v[2])}
	}
	lowest, highest := listing.TypeRange(of)
	return list(ctx, s, "read a user's latest likes", selectLatestLikes, member,
		int64(user), int64(c), int64(lowest), int64(highest),
		after.LikedAt.UnixMicro(), int64(after.Edge.Item.Type), int64(after.Edge.Item.ID), int64(limit))
}
