package postgres

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	sumDaysSQL = `
select (select coalesce(sum(count), 0)::bigint from top_days
	where counter = k.c and item_type = k.t and item_id = k.id and day between $4::bigint and $5::bigint)
from unnest($1::smallint[], $2::smallint[], $3::bigint[]) with ordinality as k(c, t, id, n) order by n`

	scanDaysSQL = `
select counter, item_type, item_id, day from top_days
where (day, counter, item_type, item_id) > ($4::bigint, $1::smallint, $2::smallint, $3::bigint) and day <= $5::bigint and item_id > 0
order by day, counter, item_type, item_id limit $6::bigint`

	// With equalities instead of row comparisons, the planner could scan all topics by the primary key.
	inTopicSQL = `
select item_id from item_topics
where (topic, item_type, item_id) > ($1::text, $2::smallint, $3::bigint) and (topic, item_type) <= ($1::text, $2::smallint)
order by topic, item_type, item_id limit $4::bigint`
)

// SumDays implements outbox.ListReader.
func (s *Store) SumDays(ctx context.Context, keys []store.Key, first, last int64) ([]int64, error) {
	return list(ctx, s, "add up daily counts", func(n *int64) []any { return []any{n} }, sumDaysSQL,
		columnOf(keys, func(k store.Key) int16 { return int16(k.Counter) }),
		columnOf(keys, func(k store.Key) int16 { return int16(k.Item.Type) }),
		columnOf(keys, func(k store.Key) int64 { return int64(k.Item.ID) }), first, last)
}

// ScanDays implements outbox.ListReader.
func (s *Store) ScanDays(ctx context.Context, after tables.Row, last int64, limit int) ([]tables.Row, error) {
	return list(ctx, s, "scan daily counts", func(r *tables.Row) []any { return []any{&r.N[0], &r.N[1], &r.N[2], &r.N[3]} },
		scanDaysSQL, after.N[0], after.N[1], after.N[2], after.N[3], last, limit)
}

// InTopic implements outbox.ListReader.
func (s *Store) InTopic(ctx context.Context, topic string, after likes.Item, limit int) ([]likes.ItemID, error) {
	return list(ctx, s, "read the items of a topic", func(id *likes.ItemID) []any { return []any{id} },
		inTopicSQL, topic, int16(after.Type), int64(after.ID), limit)
}
