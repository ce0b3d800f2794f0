package postgres

// The names of the prepared statements of the ledger.
const (
	advanceStatement     = "likectl_advance"
	windowStatement      = "likectl_window"
	firstStatement       = "likectl_first"
	firstCountsStatement = "likectl_first_counts"
	windowAddStatement   = "likectl_window_add"
	leaseStatement       = "likectl_lease"
	leaveStatement       = "likectl_leave"
	rewindStatement      = "likectl_rewind"
	progressStatement    = "likectl_progress"
	edgesAtStatement     = "likectl_edges_at"
	countsAtStatement    = "likectl_counts_at"
	eventsAtStatement    = "likectl_events_at"
)

func ledgerStatements() []statement {
	return append(countStatements(), []statement{
		{advanceStatement, advanceSQL},
		{windowStatement, windowSQL},
		{firstStatement, firstSQL},
		{firstCountsStatement, firstCountsSQL},
		{windowAddStatement, addBatchSQL + windowAddRowsSQL},
		{leaseStatement, leaseSQL},
		{renewStatement, renewSQL},
		{leaveStatement, leaveSQL},
		{rewindStatement, rewindSQL},
		{progressStatement, progressSQL},
		{edgesAtStatement, edgesAtSQL},
		{countsAtStatement, countsAtSQL},
		{eventsAtStatement, eventsAtSQL},
		{userSetStatement, userSetSQL},
		{shortHistoriesStatement, shortHistoriesSQL},
		{userItemsStatement, userItemsSQL},
		{preloadStatement, preloadSQL(allBranches &^ byItem)},
		{preloadByItemStatement, preloadSQL(allBranches)},
	}...)
}

// partitionRowSQL ends a query for the row of partition i.p in likectl_log. While a snapshot is open, such as a backup's,
// each window leaves a version of that row, and a lookup by equality would read them all. This one scans the index
// backwards and stops at the current version, which is nearly always in the last page. The row comparison makes the
// planner expect several rows, or it would choose a bitmap scan.
const partitionRowSQL = "partition <= i.p and (partition, 0) >= (i.p, 0) order by partition desc limit 1"

// A window costs as much per log record as a batch of replays, plus the cost of storing the new offsets. That takes
// 100 µs for one partition, or 350 µs for 64. It writes 150 bytes of WAL per partition, and 12 bytes per counter in
// store.Advance.Unpublished. This overhead is negligible for 512 records, but doubles the cost of 16 records over 64
// partitions (BenchmarkWindow).
const (
	advanceSQL = `
select likectl_advance($1::text, $2::smallint[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bytea[], $7::bigint * interval '1 microsecond'),
	set_config('likectl.causes', $8::text, true) is null`

	// firstSQL inserts edges that are believed to be new. A plain insert is cheaper than an upsert. The statement fails
	// if an edge already exists or its user is erased; see wrongHint.
	firstSQL = `
insert into edges (counter, item_type, item_id, user_id, clock, liked_at, liked, was)
select unnest($1::smallint[]), unnest($2::smallint[]), unnest($3::bigint[]), unnest($4::bigint[]), unnest($5::bigint[]),
	unnest($6::timestamptz[]), unnest($7::bool[]), false
where 1 / (not exists (select from (select unnest($8::uuid[])) as w(h)` + onlyErasedSQL + `))::int = 1`

	// firstCountsSQL updates the counters in place of windowSQL when firstSQL has inserted all of a window's edges. Its
	// input is already sorted in the order in which counters must be locked.
	firstCountsSQL = `
insert into counters as c (counter, item_type, item_id, count, version)
select unnest($1::smallint[]), unnest($2::smallint[]), unnest($3::bigint[]), unnest($4::bigint[]), 1` + addToCounterSQL + `
returning counter, item_type, item_id, count`

	// windowSQL applies the writes that firstSQL did not handle, and updates the counters for both statements. $9 to
	// $12 hold the number of likes that firstSQL inserted for each counter. The result has a row per changed counter,
	// and one more row with the number of applied replays.
	windowSQL = insertSQL + conflictSQL + replayRule + returningSQL + `
d as materialized (
	select counter, item_type, item_id, sum(n) as n from (
		select counter, item_type, item_id, liked::int - was::int as n from up
		union all select unnest($9::smallint[]), unnest($10::smallint[]), unnest($11::bigint[]), unnest($12::bigint[])::int) w
	group by 1, 2, 3 order by 1, 2, 3),` + addDeltasSQL + markSkippedSQL + `
select counter, item_type, item_id, count from c
union all select 0::smallint, 0::smallint, 0::bigint, count(*) from up`
	windowAddRowsSQL = `
select counter, item_type, item_id, count from c
union all select 0::smallint, 0::smallint, 0::bigint, count(*) from new`

	leaseSQL = `
select p, e, n, u from likectl_lease($1::text, $2::bigint::int, $3::text, $4::bigint * interval '1 microsecond', $5::bool)`

	leaveSQL  = "select likectl_leave($1::text, $2::text)"
	rewindSQL = "select likectl_rewind($1::text, $2::smallint, $3::bigint)"

	progressSQL = `
select l.partition, l.epoch, l.next, l.unpublished, coalesce(l.member, ''),
	coalesce(greatest(l.until, (select until from likectl_members where topic = $1::text and member = l.member)), 'epoch')
from generate_series(0, (select partition from likectl_log where topic = $1::text order by partition desc limit 1)) as i(p)
cross join lateral (select * from likectl_log where topic = $1::text and ` + partitionRowSQL + `) l
order by l.partition`

	// edgesAtSQL reads edges with their counts and log offsets. It runs before every like. Most of its cost is the
	// startup of the plan's nodes, so it makes only one pass over the input.
	//
	// A stored edge always gets a row with the count and the offset. A missing edge gets a row if its user is erased
	// or about to be merged, or if $7 requests data for it (1: the count; 2: the count and the offset). The first
	// edge gets a row in any case, to deliver the epoch, which a rewind may have raised since the connection was
	// opened.
	//
	// The condition on begun_at is always true and only guides the planner; see insertSQL.
	edgesAtSQL = `
select n, (select epoch from likectl_meta where id), e.clock, e.liked, e.liked_at, g.erased,
	case when wants > 0 or e.clock is not null then coalesce((select count from counters where counter = i.c and item_type = i.t and item_id = i.id), 0) end,
	case when wants > 1 or e.clock is not null then (select next from likectl_log where topic = $1::text and ` + partitionRowSQL + `) end
from (select unnest($2::smallint[]) as c, unnest($3::smallint[]) as t, unnest($4::bigint[]) as id, unnest($5::bigint[]) as u,
	unnest($6::smallint[]) as p, unnest($7::smallint[]) as wants, generate_series(1::bigint, cardinality($5::bigint[])) as n) i
left join lateral (
	select liked, clock, liked_at from edges where counter = i.c and item_type = i.t and item_id = i.id and user_id = i.u offset 0) e on true
cross join lateral (
	select case when exists (select from erasures) then (
		select true from erasures where user_hash = ($8::uuid[])[i.n] and begun_at >= '-infinity') end as erased offset 0) g
where n = 1 or wants > 0 or e.clock is not null or g.erased`

	countsAtSQL = `
select n, k.count, l.next, (select epoch from likectl_meta where id)
from unnest($2::smallint[], $3::smallint[], $4::bigint[], $5::smallint[]) with ordinality as i(c, t, id, p, n)
left join lateral (
	select count from counters where counter = i.c and item_type = i.t and item_id = i.id offset 0) k on true
left join lateral (
	select next from likectl_log where topic = $1::text and ` + partitionRowSQL + `) l on true`

	eventsAtSQL = `
select n, v.known, l.next
from unnest($2::smallint[], $3::smallint[], $4::bigint[], $5::uuid[], $6::smallint[]) with ordinality as i(c, t, id, e, p, n)
left join lateral (
	select true as known from tally_events where event_id = i.e and counter = i.c and item_type = i.t and item_id = i.id offset 0) v on true
left join lateral (
	select next from likectl_log where topic = $1::text and ` + partitionRowSQL + `) l on true`
)
