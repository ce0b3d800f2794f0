package postgres

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	userSetStatement = "likectl_user_set"
	// The order keeps the planner on the user's index.
	userSetSQL = `
select item_type, item_id, liked, clock, liked_at from edges
where user_id = $1::bigint and counter = $2::smallint order by item_type, item_id desc limit $3::bigint`
)

var _ store.UserSets = (*Store)(nil)

// UserSet implements [store.UserSets].
func (s *Store) UserSet(ctx context.Context, c likes.Counter, user likes.UserID, limit int) ([]store.SlotEdge, error) {
	all := make([]store.SlotEdge, 0, min(limit, 128))
	err := s.read(ctx, "read a user's edges", userSetStatement, func(p *params) {
		p.int8(int64(user))
		p.int2(int16(c))
		p.int8(int64(limit))
	}, func(row [][]byte) {
		item := likes.Item{Type: likes.ItemType(smallint(row[0])), ID: likes.ItemID(bigint(row[1]))}
		all = append(all, store.SlotEdge{
			Edge:     likes.Edge{Counter: c, Item: item, User: user},
			Register: likes.Register{Liked: boolean(row[2]), Clock: likes.Clock(bigint(row[3])), LikedAt: timestamp(row[4])},
		})
	})
	return all, err
}
