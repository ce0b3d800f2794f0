package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
)

var _ visibility.Relations = (*Store)(nil)

const (
	itemRelationsSQL = `
select n - 1, r.id, r.blocked
from unnest($1::smallint[], $2::bigint[]) with ordinality as k(t, id, n)
left join lateral (select owner_id, level from items where item_type = k.t and item_id = k.id offset 0) i on true` + relatedSQL + `
where (select likectl_holds($1::smallint[], $2::bigint[], false))`
	givenRelationsSQL = `
select n - 1, r.id, r.blocked
from unnest($1::smallint[], $2::bigint[], $4::bigint[], $5::smallint[]) with ordinality as k(t, id, owner_id, level, n)
cross join lateral (select k.owner_id, k.level) i` + relatedSQL
	// Followers are read only for items of level 2, which means "visible to followers".
	relatedSQL = `
cross join lateral (
	select blocked_id, true from item_blocks where item_type = k.t and item_id = k.id
	union all select blocked_id, true from blocks where blocker_id = i.owner_id
	union all select blocker_id, true from blocks where blocked_id = i.owner_id
	union all select follower_id, false from follows where followee_id = i.owner_id and i.level = 2
	limit $3::bigint) r(id, blocked)`
)

// Relations implements [visibility.Relations] with one statement.
func (s *Store) Relations(ctx context.Context, items []likes.Item, limit int) (all []visibility.Relation, err error) {
	return s.relations(ctx, itemRelationsSQL, items, limit)
}

// RelationsOf is like Relations, but takes each item's owner and level from facts. The items may therefore be stored in
// other databases.
func (s *Store) RelationsOf(ctx context.Context, items []likes.Item, facts []visibility.Facts, limit int) ([]visibility.Relation, error) {
	return s.relations(ctx, givenRelationsSQL, items, limit,
		columnOf(facts, func(f visibility.Facts) int64 { return int64(f.Owner) }), columnOf(facts, func(f visibility.Facts) int16 { return int16(f.Level) }))
}

func (s *Store) relations(ctx context.Context, query string, items []likes.Item, more ...any) (all []visibility.Relation, err error) {
	types, keys := make([]int16, len(items)), make([]int64, len(items))
	for i, item := range items {
		types[i], keys[i] = int16(item.Type), int64(item.ID)
	}
	err = s.smallRead(ctx, "read the relations of items", func(ctx context.Context) error {
		return s.pool.collect(ctx, func(rows pgx.Rows) (err error) {
			all, err = pgx.CollectRows(rows, pgx.RowToStructByPos[visibility.Relation])
			return err
		}, query, append([]any{types, keys}, more...)...)
	})
	return all, err
}
