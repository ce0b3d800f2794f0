package postgres

import (
	"context"
	"fmt"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// $1 to $8 hold the rows, one array per column. $9 lists the users in the rows, and $10 holds the hash of each user.
	bulkRowsSQL = `
with erased as materialized (
	select u.id, e.merged from unnest($9::bigint[], $10::uuid[]) as u(id, hash)
	cross join lateral (select merged from erasures where user_hash = u.hash offset 0) e
	where exists (select from erasures)),
w as not materialized (
	select *, usr in (select id from erased) or target in (select id from erased) as erased
	from (select unnest($1::smallint[]), unnest($2::bigint[]), unnest($3::bigint[]), unnest($4::bigint[]), unnest($5::smallint[]),
		unnest($6::smallint[]), unnest($7::bool[]), unnest($8::bool[]), generate_series(1, cardinality($1::smallint[]))
	) as k(type, item, usr, target, lvl, st, hide, remove, n)),`

	// If the deadline in $11 has passed, the statement divides by zero on purpose, which rolls the batch back.
	// See serverDeadline.
	bulkResultSQL = `
select count(*) / (clock_timestamp() <= timestamptz '2000-01-01Z' + $11::bigint * interval '1 microsecond')::int,
	array(select id from erased), %s from changed`

	// notWidenedSQL counts the stored items that $14, the batch's NeverWiden, keeps more restricted than their rows.
	notWidenedSQL = `(
	select count(*) from w cross join lateral (
		select from items where item_type = w.type and item_id = w.item
			and (nullif(lvl, 0) < level or nullif(st, 0) < state or hide < hide_counts or ($13::bool[])[n] < locked
				or nullif(usr, 0) <> nullif(owner_id, 0)) offset 0) stored
	where $14::bool)`

	// mergedItemSQL computes the new values of an item that already exists. Fields that the input row omits keep
	// their stored values. EXCLUDED has defaults in those fields, so the query must find the original input row. It
	// uses a jsonb object that maps each item to its position in the input. Scanning the input for each item would
	// take quadratic time. An owner who was merged into another user counts as omitted.
	mergedItemSQL = `(
		select case when ($3::bigint[])[n] <> all(array(select id from erased where merged) || 0::bigint) and not ($14::bool and i.owner_id <> 0)
				then excluded.owner_id else i.owner_id end,
			greatest(coalesce(nullif(($5::smallint[])[n], 0), i.level), case when $14::bool then i.level end),
			greatest(coalesce(nullif(($6::smallint[])[n], 0), i.state), case when $14::bool then i.state end),
			coalesce(($7::bool[])[n], i.hide_counts) or $14::bool and i.hide_counts,
			coalesce(($13::bool[])[n], i.locked) or $14::bool and i.locked
		from (select ((select by_key from positions) -> (i.item_type || ':' || i.item_id))::int as n offset 0) p)`

	bulkItemsSQL = `
positions as materialized (select jsonb_object_agg(type || ':' || item, n) as by_key from w),
changed_items as (
	insert into items as i (item_type, item_id, ` + itemColumns + `)
	select type, item, case when erased then 0 else usr end, greatest(lvl, 1), greatest(st, 1), hide is true, ($13::bool[])[n] is true from w
	where (select likectl_keeps($1::smallint[], $2::bigint[], $12::bool))
	on conflict (item_type, item_id) do update set (` + itemColumns + `) = ` + mergedItemSQL + `
	where (i.owner_id, i.level, i.state, i.hide_counts, i.locked) <> ` + mergedItemSQL + `
	returning item_type, item_id),`

	// bulkTopicsSQL is formatted with the number of the parameter that holds the topics.
	bulkTopicsSQL = `
topics as (select * from unnest($1::smallint[], $2::bigint[], $%d::text[]) as k(type, item, topic)),
set_topics as (
	insert into item_topics as t (item_type, item_id, topic) select * from topics where topic <> ''
	on conflict (item_type, item_id) do update set topic = excluded.topic where t.topic <> excluded.topic
	returning item_type, item_id),
removed_topics as (
	delete from item_topics t using topics k where (t.item_type, t.item_id) = (k.type, k.item) and k.topic = ''
	returning item_type, item_id),`
)

// bulkPairsSQL returns SQL that inserts and deletes blocks or follows. It applies the input rows (the CTE w) that match
// the condition. Rows are deleted by ctid, which keeps the plan an index lookup whatever the statistics.
func bulkPairsSQL(table, columns, values, condition string) string {
	return fmt.Sprintf(`
added_%[1]s as (
	insert into %[1]s (%[2]s) select %[3]s from w where %[4]s and not remove and not erased
	on conflict do nothing returning 1),
removed_%[1]s as (
	delete from %[1]s where ctid = any(array(select (select ctid from %[1]s where (%[2]s) = (%[3]s)) from w where %[4]s and remove))
	returning 1),
changed_%[1]s as (table added_%[1]s union all table removed_%[1]s),`, table, columns, values, condition)
}

var bulkSQL = map[store.CatalogTable]string{
	store.ItemsTable: bulkItemsSQL + "changed as (table changed_items)",
	store.BlocksTable: bulkPairsSQL("blocks", "blocker_id, blocked_id", "usr, target", "usr > 0") +
		bulkPairsSQL("item_blocks", "item_type, item_id, blocked_id", "type, item, target", "usr = 0") +
		"changed as (table changed_blocks union all table changed_item_blocks)",
	store.FollowsTable: bulkPairsSQL("follows", "follower_id, followee_id", "usr, target", "true") + "changed as (table changed_follows)",
}

// bulkWithTopicsSQL replaces bulkSQL for a batch that has topics.
var bulkWithTopicsSQL = map[store.CatalogTable]string{
	store.ItemsTable: bulkItemsSQL + fmt.Sprintf(bulkTopicsSQL, 15) + "changed as (table changed_items union table set_topics union table removed_topics)",
	store.Topics:     fmt.Sprintf(bulkTopicsSQL, 12) + "changed as (table set_topics union all table removed_topics)",
}

// WriteCatalog implements [store.CatalogWriter] with one statement.
func (s *Store) WriteCatalog(ctx context.Context, b store.CatalogBatch) (store.CatalogResult, error) {
	rows, err := b.Fold()
	if err != nil {
		return store.CatalogResult{}, err
	}

	var changed, notWidened int
	var erased []likes.UserID
	users := b.Users()
	err = s.write(ctx, fmt.Sprintf("write %d %s", len(rows), b.Table), func(*params) {}, func(ctx context.Context, _ *params) error {
		args := []any{
			columnOf(rows, func(r store.CatalogRow) int16 { return int16(r.Item.Type) }),
			columnOf(rows, func(r store.CatalogRow) int64 { return int64(r.Item.ID) }),
			columnOf(rows, func(r store.CatalogRow) int64 { return int64(r.User) }),
			columnOf(rows, func(r store.CatalogRow) int64 { return int64(r.Target) }),
			columnOf(rows, func(r store.CatalogRow) int16 { return int16(r.Level) }),
			columnOf(rows, func(r store.CatalogRow) int16 { return int16(r.State) }),
			columnOf(rows, func(r store.CatalogRow) *bool { return r.HideCounts }),
			columnOf(rows, func(r store.CatalogRow) bool { return r.Remove }),
			columnOf(users, func(u likes.UserID) int64 { return int64(u) }),
			columnOf(users, func(u likes.UserID) [16]byte { return s.hash(u) }),
			s.serverDeadline(ctx),
		}
		outcome := fmt.Sprintf(bulkResultSQL, "0")
		if b.Table == store.ItemsTable {
			args = append(args, s.divided.Load(), columnOf(rows, func(r store.CatalogRow) *bool { return r.Locked }), b.NeverWiden)
			outcome = fmt.Sprintf(bulkResultSQL, notWidenedSQL)
		}
		writes := bulkSQL[b.Table]
		if b.HasTopics() {
			writes = bulkWithTopicsSQL[b.Table]
			args = append(args, columnOf(rows, func(r store.CatalogRow) *string { return r.Topic }))
		}

		err := s.pool.QueryRow(ctx, bulkRowsSQL+writes+outcome, args...).Scan(&changed, &erased, &notWidened)
		if overdue(err) {
			return s.late(ctx)
		}
		return err
	})
	if err != nil {
		return store.CatalogResult{}, err
	}

	result := b.Result(changed, erased)
	result.NotWidened = notWidened
	return result, nil
}

func columnOf[R, V any](rows []R, value func(R) V) []V {
	values := make([]V, len(rows))
	for i, r := range rows {
		values[i] = value(r)
	}
	return values
}
