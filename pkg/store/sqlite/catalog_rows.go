package sqlite

import (
	"context"
	"database/sql/driver"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
)

const (
	selectBlocksOf statement = `SELECT 0, blocked_id FROM blocks WHERE blocker_id = ?1
		UNION ALL SELECT 0, blocker_id FROM blocks WHERE blocked_id = ?1
		UNION ALL SELECT item_type, item_id FROM item_blocks WHERE blocked_id = ?1 LIMIT ?2`
	selectFollowsOf statement = "SELECT 0, followee_id FROM follows WHERE follower_id = ? LIMIT ?"
)

// CatalogRows implements [visibility.RowSource].
func (s *Store) CatalogRows(ctx context.Context, q visibility.RowQuery) (items []visibility.Item, ties []visibility.Tie, err error) {
	err = s.snapshot(ctx, "read items, blocks and follows", func(r *conn) (err error) {
		ctx := uninterrupted(ctx)
		err = r.eachItem(ctx, q.Items, func(_ int, row visibility.Item) { items = append(items, row) })
		for query, users := range map[statement][]likes.UserID{selectBlocksOf: q.BlocksOf, selectFollowsOf: q.FollowsOf} {
			for i := 0; err == nil && i < len(users); i++ {
				r.bind(int64(users[i]), int64(q.Limit))
				err = r.query(ctx, query, 1, func(v []driver.Value) {
					ties = append(ties, visibility.Tie{User: users[i], Follow: query == selectFollowsOf, Type: likes.ItemType(number(v[0])), Other: number(v[1])})
				})
			}
		}
		return err
	})
	return items, ties, err
}
