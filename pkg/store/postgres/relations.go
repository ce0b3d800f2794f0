package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/visibility"
)

var _ visibility.Relations = (*Store)(nil)

// Level 2 is for followers.
const itemRelationsSQL = `
select n - 1, r.id, r.blocked
from unnest($1::smallint[], $2::bigint[]) with ordinality as k(t, id, n)
left join lateral (select owner_id, level from items where item_type = k.t and item_id = k.id offset 0) i on true
cross join lateral (
	select blocked_id, true from item_blocks where item_type = k.t and item_id = k.id
	union all select blocked_id, true from blocks where blocker_id = i.owner_id
	union all select blocker_id, true from blocks where blocked_id = i.owner_id
	union all select follower_id, false from follows where followee_id = i.owner_id and i.level = 2
	limit $3::bigint) r(id, blocked)`

// Relations implements [visibility.Relations] with one statement.
func (s *Store) Relations(ctx context.Context, items []likes.Item, limit int) (all []visibility.Relation, err error) {
	types, keys := make([]int16, len(items)), make([]int64, len(items))
	for i, item := range items {
		types[i], keys[i] = int16(item.Type), int64(item.ID)
	}
	err = s.ask(ctx, "read the relations of items", func(ctx context.Context) error {
		return s.pool.collect(ctx, func(rows pgx.Rows) (err error) {
			all, err = pgx.CollectRows(rows, pgx.RowToStructByPos[visibility.Relation])
			return err
		}, itemRelationsSQL, types, keys, limit)
	})
	return all, err
}
