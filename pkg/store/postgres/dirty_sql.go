package postgres

// The names of the prepared statements of the log of dirty cells.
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

// What a transaction adds to its statement in front of a cache: one row that names
// what it changes. The condition on d, which is complete only when all edges (or
// events) are locked, makes at the instant after the wait for locks, and leaves the
// row out where nothing was applied.
//
// With its removal a row costs 350 bytes of log for a batch of one like, 25 bytes per
// like for 64 and 17 for 512 (of 550 to 600), and of the server's time 12 % for a batch
// of one, 5 % for 64 and less for 512 (BenchmarkLayouts).
const (
	// A batch names all its edges, also those of erased users and replays that were
	// not newer: looking at a cell too many costs less than collecting the others.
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
		union all select counter, item_type, item_id, $3::bigint from up) both_users having count(*) > 0)`

	// A repair that finds nothing to add tells the cache too: it is what there is to
	// do after somebody has changed the tables by hand.
	markRepairedSQL = `,
dirty as (
	insert into cache_dirty (counters, types, items, users)
	select array[$1], array[$2], array[$3], array[0::bigint] from m)`

	// The row of the answer that tells the id; see dirtyCounter.
	markedWritesSQL = `
union all select -1::smallint, 0::smallint, 0::bigint, id, false, 0::bigint, 0::bigint from dirty`
	markedAddsSQL = `
union all select -1::smallint, 0::smallint, id, null::uuid, 0::bigint, 0::bigint from dirty`
)

// dirtyCounter is the counter in the row of an answer that tells the id of the
// transaction's dirty row.
const dirtyCounter = -1

const (
	// Ids are given in the order of at but for the time between two steps of a
	// statement, so the primary key finds the oldest first. A row from the future
	// was made by another server, before a replica with a slower clock was promoted:
	// it is old.
	dirtySQL = `
select id, counters, types, items, users
from cache_dirty cross join (select clock_timestamp() as now offset 0) c
where at <= now - $1::bigint * interval '1 microsecond' or at > now
order by id limit $2::bigint`

	// Cells without a row are left to the caller. Of an edge that is gone since its
	// user was erased, nothing can ever be stored again, so its version is the
	// greatest: a cache that still holds the like gives way to it. $5 and $6 are the
	// positions of the edges and the hashes of their users.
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

	// The commit need not be durable, so it waits neither for the disk nor for a
	// replica: set_config is for this transaction only. Rows that somebody else
	// removes at the moment are left to it. Migration 16 explains drops_sets.
	cleanSQL = `
delete from cache_dirty where ctid = any(array(
	select ctid from cache_dirty where id = any($1::bigint[]) and (select set_config('synchronous_commit', 'off', true)) = 'off'
		and (select set_config('likectl.drops_sets', 'on', true)) = 'on'
	for update skip locked))`

	dirtyRowsSQL = `
select count(*), greatest(extract(epoch from clock_timestamp() - min(at)) * 1000000, 0)::bigint
from (select at from cache_dirty order by id limit $1::bigint) d`
)
