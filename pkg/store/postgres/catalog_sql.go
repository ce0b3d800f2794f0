package postgres

// The names of the prepared statements of the catalog.
const (
	putItemStatement      = "likectl_put_item"
	addItemStatement      = "likectl_add_item"
	putBlockStatement     = "likectl_put_block"
	putItemBlockStatement = "likectl_put_item_block"
	putFollowStatement    = "likectl_put_follow"
	factsStatement        = "likectl_facts"
	tiesStatement         = "likectl_ties"
	restrictsStatement    = "likectl_restricts"
	blockedStatement      = "likectl_blocked"
	totalsStatement       = "likectl_totals"
	ownedStatement        = "likectl_owned"
	notLiveStatement      = "likectl_not_live"
)

func catalogStatements() []statement {
	return []statement{
		{putItemStatement, putItemSQL},
		{addItemStatement, addItemSQL},
		{putBlockStatement, putBlockSQL},
		{putItemBlockStatement, putItemBlockSQL},
		{putFollowStatement, putFollowSQL},
		{factsStatement, factsSQL},
		{tiesStatement, tiesSQL},
		{catalogRowsStatement, catalogRowsSQL},
		{restrictsStatement, restrictsSQL},
		{blockedStatement, blockedSQL},
		{totalsStatement, totalsSQL},
		{ownedStatement, ownedSQL},
		{notLiveStatement, notLiveSQL},
	}
}

// The last two parameters of each statement below are the hashes of the users in the row, and a deadline (see serverDeadline).
// Each statement normally returns one row. If a user is erased or the deadline has passed, it changes nothing and
// returns no row.
const (
	// To keep a stored value, pass -1 for owner_id, hide_counts or locked, and 0 for level or state. New rows get the defaults
	// of store.ItemChange.
	//
	// If the upsert changes nothing, the CTE "same" reads the item instead. ON CONFLICT has locked the row even then,
	// so "same" sees the values that the upsert compared. However, it cannot see a row that was inserted after the
	// statement began. In that case the statement returns nothing, and the caller retries it.
	putItemSQL = `
with t as materialized (
	select likectl_keeps(array[$1::smallint], array[$2::bigint], $7::bool)
		and clock_timestamp() <= $10::timestamptz and not exists (select from erasures where user_hash = any($9::uuid[])) as ok),
up as (
	insert into items as i (item_type, item_id, ` + itemColumns + `)
	select $1::smallint, $2::bigint, greatest($3::bigint, 0), greatest($4::smallint, 1), greatest($5::smallint, 1), $6::smallint = 1, $8::smallint = 1
	from t where ok
	on conflict (item_type, item_id) do update set
		owner_id = case when $3::bigint >= 0 then $3::bigint else i.owner_id end,
		level = case when $4::smallint > 0 then $4::smallint else i.level end,
		state = case when $5::smallint > 0 then $5::smallint else i.state end,
		hide_counts = case when $6::smallint >= 0 then $6::smallint = 1 else i.hide_counts end,
		locked = case when $8::smallint >= 0 then $8::smallint = 1 else i.locked end
	where ($3::bigint >= 0 and $3::bigint <> i.owner_id)
		or ($4::smallint > 0 and $4::smallint <> i.level)
		or ($5::smallint > 0 and $5::smallint <> i.state)
		or ($6::smallint >= 0 and ($6::smallint = 1) <> i.hide_counts)
		or ($8::smallint >= 0 and ($8::smallint = 1) <> i.locked)
	returning ` + itemColumns + `),
same as (
	select ` + itemColumns + ` from items
	where item_type = $1::smallint and item_id = $2::bigint and (select ok from t) and not exists (select from up)
	for share)
select true, ` + itemColumns + ` from up
union all select false, ` + itemColumns + ` from same`

	// addItemSQL takes the first parameters of putItemSQL, and then the digest and text of the item's id.
	addItemSQL = `
with t as materialized (
	select likectl_keeps(array[$1::smallint], array[$2::bigint], $7::bool) and likectl_keeps(null, array[$2::bigint], $7::bool)
		and clock_timestamp() <= $12::timestamptz and not exists (select from erasures where user_hash = any($11::uuid[])) as ok),
named as (
	insert into text_ids (key_number, digest, name) select $2::bigint, $9::bigint, $10::text from t where ok
	on conflict do nothing returning 1),
added as (
	insert into items (item_type, item_id, ` + itemColumns + `)
	select $1::smallint, $2::bigint, greatest($3::bigint, 0), greatest($4::smallint, 1), greatest($5::smallint, 1), $6::smallint = 1, $8::smallint = 1
	from named on conflict do nothing returning 1)
select exists(select from added), exists(select from named) or exists(select from text_ids where key_number = $2::bigint and name = $10::text)
from t where ok`

	// Both the insert and the delete wait for concurrent writers of the row, so if several callers make the same change
	// at once, exactly one of them is told that the row changed.
	pairTimeSQL = `
with t as materialized (
	select clock_timestamp() <= $5::timestamptz and not exists (select from erasures where user_hash = any($4::uuid[])) as ok),
put as (
	insert into `
	pairRowSQL = ` select $1::bigint, $2::bigint from t where ok and $3::bool
	on conflict do nothing returning 1),
gone as (
	delete from `
	pairGoneSQL = ` and not $3::bool and (select ok from t)
	returning 1)` + memberSQL
	memberSQL = `
select exists(select from put) or exists(select from gone) from t where ok`

	putBlockSQL = pairTimeSQL + "blocks (blocker_id, blocked_id)" + pairRowSQL +
		"blocks where blocker_id = $1::bigint and blocked_id = $2::bigint" + pairGoneSQL

	putFollowSQL = pairTimeSQL + "follows (follower_id, followee_id)" + pairRowSQL +
		"follows where follower_id = $1::bigint and followee_id = $2::bigint" + pairGoneSQL

	putItemBlockSQL = `
with t as materialized (
	select clock_timestamp() <= $6::timestamptz and not exists (select from erasures where user_hash = any($5::uuid[])) as ok),
put as (
	insert into item_blocks (item_type, item_id, blocked_id) select $1::smallint, $2::bigint, $3::bigint from t where ok and $4::bool
	on conflict do nothing returning 1),
gone as (
	delete from item_blocks
	where item_type = $1::smallint and item_id = $2::bigint and blocked_id = $3::bigint and not $4::bool and (select ok from t)
	returning 1)` + memberSQL
)

const (
	// factsSQL always makes five primary key lookups per item, so that its duration does not reveal private items. It
	// avoids EXISTS and OR, which would skip some lookups. For a missing item, it uses user 0 as the owner.
	factsSQL = `
select n,` + tieColumnsSQL + `,
	i.*
from unnest($1::bigint[], $2::smallint[], $3::bigint[]) with ordinality as k(viewer, t, id, n)
left join lateral (
	select ` + itemColumns + ` from items where item_type = k.t and item_id = k.id offset 0) i on true
where (select likectl_holds($2::smallint[], $3::bigint[], false))`
	tiesSQL = `
select n,` + tieColumnsSQL + `
from (select $1::bigint as viewer, * from unnest($2::smallint[], $3::bigint[], $4::bigint[]) with ordinality as u(t, id, owner_id, n)) k
cross join lateral (select k.owner_id) i`
	tieColumnsSQL = `
	(select count(*) from follows where follower_id = k.viewer and followee_id = coalesce(i.owner_id, 0)) > 0,
	(select count(*) from item_blocks where item_type = k.t and item_id = k.id and blocked_id = k.viewer)
	+ (select count(*) from blocks where blocker_id = coalesce(i.owner_id, 0) and blocked_id = k.viewer)
	+ (select count(*) from blocks where blocker_id = k.viewer and blocked_id = coalesce(i.owner_id, 0)) > 0`

	restrictsSQL = "select exists(select from items) or exists(select from item_blocks) or exists(select from likectl_slots where id and catalog_home is not null)"

	blockedSQL = `
select n,
	(select count(*) from blocks where blocker_id = $1::bigint and blocked_id = k.id)
	+ (select count(*) from blocks where blocker_id = k.id and blocked_id = $1::bigint) > 0
from unnest($2::bigint[]) with ordinality as k(id, n)`

	ownedSQL = `
select item_type, item_id, ` + itemColumns + ` from items
where owner_id = $1::bigint and owner_id > 0 and (item_type, item_id) > ($2::smallint, $3::bigint) and state = 1
order by item_type, item_id limit $4::bigint`

	// isNotLiveSQL tests the item of the row e in the small index items_not_live. State 1 means that an item is live.
	isNotLiveSQL = "exists (select from items where item_type = e.item_type and item_id = e.item_id and state <> 1 offset 0)"

	notLiveSQL = "select count(*) from unnest($1::smallint[], $2::bigint[]) as e(item_type, item_id) where " + isNotLiveSQL

	// totalsSQL counts the user's likes in the index edgesByUser. "owner_id > 0" repeats the partial index's predicate,
	// which a generic plan cannot infer.
	totalsSQL = `
select 0, e.counter, count(*)
from (select counter, item_type, item_id from edges where user_id = $1::bigint and liked offset 0) e
where not ` + isNotLiveSQL + `
group by e.counter
union all
select 1 + i.hide_counts::int, c.counter, sum(k.count)::bigint
from (select item_type, item_id, hide_counts from items where owner_id = $1::bigint and owner_id > 0 and state = 1 offset 0) i
cross join (select unnest($2::smallint[]) union select counter from counter_types) as c(counter)
cross join lateral (
	select count from counters where counter = c.counter and item_type = i.item_type and item_id = i.item_id offset 0) k
group by 1, 2 having sum(k.count) <> 0`
)
