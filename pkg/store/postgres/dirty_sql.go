package postgres

// Names of the prepared statements for dirty rows.
const (
	dirtyStatement     = "likectl_dirty"
	stateStatement     = "likectl_state"
	cleanStatement     = "likectl_clean"
	dirtyRowsStatement = "likectl_dirty_rows"
)

func dirtyStatements() []statement {
	return []statement{
		{dirtyStatement, dirtySQL},
		{stateStatement, stateSQL},
		{cleanStatement, cleanSQL},
		{dirtyRowsStatement, dirtyRowsSQL},
	}
}

// With a cache, each write statement also inserts a dirty row that lists its changes. The insert reads from d, the
// CTE with the counter deltas, so it runs only after the edges or events are locked. The row's timestamp is thus
// taken after any wait for those locks. If nothing was applied, d is empty and no row is inserted.
//
// Inserting and later deleting the dirty row costs 350 bytes of WAL and 12% more CPU for a single like. In a batch of
// 64 likes, the cost falls to 25 bytes per like and 5% (BenchmarkLayouts).
const (
	// List all edges of the batch, even those whose write was not applied. Refreshing an extra cache entry is cheaper
	// than filtering the list.
	markWritesSQL = `,
dirty as (
	insert into cache_dirty (counters, types, items, users)
	select $1, $2, $3, $4 where exists (select from d)
	returning id)`

	markAddsSQL = `,
dirty as (
	insert into cache_dirty (counters, types, items, users)
	select array_agg(counter), array_agg(item_type), array_agg(item_id), array_agg(0::bigint)
	from d having count(*) > 0
	returning id)`

	markErasedSQL = `,
dirty as (
	insert into cache_dirty (counters, types, items, users)
	select array_agg(counter), array_agg(item_type), array_agg(item_id), array_agg($1::bigint)
	from gone having count(*) > 0)`

	markMergedSQL = `,
dirty as (
	insert into cache_dirty (counters, types, items, users)
	select array_agg(counter), array_agg(item_type), array_agg(item_id), array_agg(user_id)
	from (select counter, item_type, item_id, $1::bigint as user_id from gone
		union all select counter, item_type, item_id, $5::bigint from up) both_users having count(*) > 0)`

	// A repair inserts a dirty row even without drift, so that manual changes to the tables reach the cache.
	markRepairedSQL = `,
dirty as (
	insert into cache_dirty (counters, types, items, users)
	select array[$1], array[$2], array[$3], array[0::bigint] from m)`

	// These fragments add a result row that holds the id of the dirty row; see dirtyCounter.
	markedWritesSQL = `
union all select -1::smallint, 0::smallint, 0::bigint, id, false, 0::bigint, 0::bigint from dirty`
	markedAddsSQL = `
union all select -1::smallint, 0::smallint, id, null::uuid, 0::bigint, 0::bigint from dirty`
)

// dirtyCounter is a special value in the counter column of a result. It marks the row that holds the id of the dirty row.
const dirtyCounter = -1

const (
	// dirtySQL reads the dirty rows that are at least $1 microseconds old. It sorts by id, which is almost time
	// order. It also returns rows dated in the future, which come from a former primary whose clock was ahead.
	dirtySQL = `
select id, counters, types, items, users
from cache_dirty cross join (select clock_timestamp() as now offset 0) c
where at <= now - $1::bigint * interval '1 microsecond' or at > now
order by id limit $2::bigint`

	// stateSQL reads the current value and version for each cache key. It returns no row for a key that is not
	// stored. An erased user's edge gets the maximum version, so that it replaces any cached like. $5 holds the
	// positions of the keys that are edges, and $6 holds the user hash for each of them.
	stateSQL = `
select n, false, k.count, k.version
from unnest($1::smallint[], $2::smallint[], $3::bigint[], $4::bigint[]) with ordinality as i(c, t, id, u, n)
cross join lateral (
	select count, version from counters
	where i.u = 0 and counter = i.c and item_type = i.t and item_id = i.id offset 0) k
union all
select n, false, e.liked::int::bigint, e.clock
from unnest($1::smallint[], $2::smallint[], $3::bigint[], $4::bigint[]) with ordinality as i(c, t, id, u, n)
cross join lateral (
	select liked, clock from edges
	where i.u > 0 and counter = i.c and item_type = i.t and item_id = i.id and user_id = i.u offset 0) e
union all
select n, true, 0::bigint, 9223372036854775807
from unnest($5::bigint[], $6::uuid[]) as i(n, h)
cross join lateral (select from erasures where user_hash = i.h and begun_at > '-infinity' offset 0) e`

	// cleanSQL deletes dirty rows, except those that another process is deleting. If the deletion is lost, the rows
	// are just processed again, so the commit waits neither for the disk nor for a replica. The setting
	// likectl.drops_sets tells the database that this process also invalidates the cached user sets; see
	// store.SetSource. Both settings last only for this transaction.
	cleanSQL = `
delete from cache_dirty where ctid = any(array(
	select ctid from cache_dirty where id = any($1::bigint[]) and (select set_config('synchronous_commit', 'off', true)) = 'off'
		and (select set_config('likectl.drops_sets', 'on', true)) = 'on'
	for update skip locked))`

	dirtyRowsSQL = `
select count(*), greatest(extract(epoch from clock_timestamp() - min(at)) * 1000000, 0)::bigint
from (select at from cache_dirty order by id limit $1::bigint) d`
)
