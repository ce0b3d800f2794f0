package sqlite

import (
	"context"
	"database/sql/driver"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	createByTime statement = `
		CREATE INDEX IF NOT EXISTS edges_by_time ON edges (counter, item_type, item_id, liked_at, user_id) WHERE liked = 1;
		CREATE INDEX IF NOT EXISTS registers_by_time ON registers (counter, item_type, item_id, liked_at, user_id) WHERE liked = 1 AND gone = 0`
	dropByTime statement = `DROP INDEX IF EXISTS edges_by_time; DROP INDEX IF EXISTS registers_by_time`

	latestFirst = ofKey + " AND (liked_at, user_id) < (?4, ?5) ORDER BY liked_at DESC, user_id DESC LIMIT ?6"

	selectLatestEdges     statement = "SELECT user_id, liked_at FROM edges INDEXED BY edges_by_time WHERE liked = 1 AND" + latestFirst
	selectLatestRegisters statement = "SELECT user_id, liked_at FROM registers INDEXED BY registers_by_time WHERE liked = 1 AND gone = 0 AND" + latestFirst
)

// IndexByTime creates or drops the index that LatestLikers needs.
func (s *Store) IndexByTime(ctx context.Context, on bool) error {
	return s.write(ctx, "change the index of likers by time", func(ctx context.Context, w *conn) error {
		return w.exec(ctx, choose(on, createByTime, dropByTime), 1)
	})
}

// LatestLikers implements listing.ByTime.
func (s *Store) LatestLikers(ctx context.Context, c likes.Counter, item likes.Item, after likes.Member, limit int) ([]likes.Member, error) {
	return s.latest(ctx, selectLatestEdges, store.Key{Counter: c, Item: item}, after, limit)
}

// LatestLikers implements listing.ByTime.
func (r registers) LatestLikers(ctx context.Context, c likes.Counter, item likes.Item, after likes.Member, limit int) ([]likes.Member, error) {
	return r.s.latest(ctx, selectLatestRegisters, store.Key{Counter: c, Item: item}, after, limit)
}

func (s *Store) latest(ctx context.Context, st statement, k store.Key, after likes.Member, limit int) ([]likes.Member, error) {
	return list(ctx, s, "read the latest likers", st, func(v []driver.Value) likes.Member {
		return likes.Member{Edge: likes.Edge{Counter: k.Counter, Item: k.Item, User: likes.UserID(number(v[0]))}, LikedAt: instant(v[1])}
	}, keyArgs(k, after.LikedAt.UnixMicro(), int64(after.Edge.User), int64(limit))...)
}
