package sqlite

import (
	"context"
	"database/sql/driver"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
)

var _ visibility.Relations = (*Store)(nil)

const (
	ownerOfItem = "(SELECT owner_id FROM items WHERE item_type = ?1 AND item_id = ?2"

	// Followers are read only for items of level 2, which means "visible to followers".
	selectRelations statement = `SELECT blocked_id, 1 FROM item_blocks WHERE item_type = ?1 AND item_id = ?2
		UNION ALL SELECT blocked_id, 1 FROM blocks WHERE blocker_id = ` + ownerOfItem + `)
		UNION ALL SELECT blocker_id, 1 FROM blocks WHERE blocked_id = ` + ownerOfItem + `)
		UNION ALL SELECT follower_id, 0 FROM follows WHERE followee_id = ` + ownerOfItem + ` AND level = 2)
		LIMIT ?3`
)

// Relations implements [visibility.Relations].
func (s *Store) Relations(ctx context.Context, items []likes.Item, limit int) (all []visibility.Relation, err error) {
	err = s.snapshot(ctx, "read the relations of items", func(r *conn) (err error) {
		for i := 0; err == nil && i < len(items); i++ {
			r.bindItem(items[i])
			r.bind(int64(limit))
			err = r.query(ctx, selectRelations, 1, func(v []driver.Value) {
				all = append(all, visibility.Relation{At: i, User: likes.UserID(number(v[0])), Blocked: number(v[1]) != 0})
			})
		}
		return err
	})
	return all, err
}
