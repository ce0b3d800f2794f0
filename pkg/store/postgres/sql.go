package postgres

import "slices"

// The names of the prepared statements.
const (
	issueStatement     = "likectl_issue"
	replayStatement    = "likectl_replay"
	countsStatement    = "likectl_counts"
	registersStatement = "likectl_registers"
	likersStatement    = "likectl_likers"
	likedByStatement   = "likectl_liked_by"
	walkStatement      = "likectl_walk"
	addStatement       = "likectl_add"
	forgetStatement    = "likectl_forget"
	nowStatement       = "likectl_now"
)

type statement struct{ name, sql string }

// statements returns the statements to prepare on each connection. With a cache, writes also insert a dirty row.
func statements(cached bool) []statement {
	one, issue, replay, add := issueOneSQL, issueSQL, replaySQL, addSQL
	if cached {
		one, issue, replay, add = cachedIssueOneSQL, cachedIssueSQL, cachedReplaySQL, cachedAddSQL
	}
	return append(slices.Concat(catalogStatements(), dirtyStatements(), ledgerStatements()), []statement{
		{issueOneStatement, one},
		{issueStatement, issue},
		{replayStatement, replay},
		{countsStatement, countsSQL},
		{registersStatement, registersSQL},
		{mixedCountsStatement, mixedCountsSQL},
		{mixedRegistersStatement, mixedRegistersSQL},
		{itemEdgesStatement, itemEdgesSQL},
		{itemStatesStatement, itemStatesSQL},
		{pagesStatement, pagesSQL},
		{indexPagesStatement, indexPagesSQL},
		{likersStatement, likersSQL},
		{likedByStatement, likedBySQL},
		{latestLikersStatement, latestLikersSQL},
		{latestLikesStatement, latestLikesSQL},
		{walkStatement, walkEdgesSQL},
		{addStatement, add},
		{forgetStatement, forgetSQL},
		{nowStatement, "select clock_timestamp()"},
	}...)
}

// These statements take parallel arrays: counters, item types, items, users, clocks, liked_at times, states and user
// hashes. A batch of new (issued) operations also takes the clocks of the writes that have Restarted set, a deadline,
// and the sender's present clock. A batch of replays also takes the causes of its writes.
const (
	// insertSQL begins the upsert of a batch's edges, and omits the edges of erased users. It calls unnest in the
	// select list, because in a FROM clause unnest would materialize each array.
	//
	// The CTE "gone" finds the erased users, with one lookup per write. Its condition on begun_at excludes users
	// whose merge is announced but has not begun. The condition also stops the planner from choosing an index-only
	// scan of the primary key. The CTE misses an erasure that commits after the statement starts, so erasures wait
	// for running writes; see Store.waitForWriters.
	insertSQL = `
with gone as materialized (
	select distinct w.u as user_id from (select unnest($4::bigint[]), unnest($8::uuid[])) as w(u, h)` + onlyErasedSQL + `),
up as (
	insert into edges as e (counter, item_type, item_id, user_id, clock, liked_at, liked, was)
	select c, t, i, u, k, a, l, false
	from (select unnest($1::smallint[]), unnest($2::smallint[]), unnest($3::bigint[]), unnest($4::bigint[]), unnest($5::bigint[]),
		unnest($6::timestamptz[]), unnest($7::bool[])) as w(c, t, i, u, k, a, l)
	where w.u not in (select user_id from gone)`
	onlyErasedSQL = `
	cross join lateral (select from erasures where user_hash = w.h and begun_at > '-infinity' offset 0) e
	where exists (select from erasures)`

	// deadlineSQL skips all writes if the deadline in $10 has passed; see serverDeadline. The sub-select is evaluated only once.
	deadlineSQL = `
	and (select clock_timestamp() <= $10::timestamptz)`

	conflictSQL = `
	on conflict (counter, item_type, item_id, user_id) do update set was = e.liked,`

	// issueRule applies a new operation to an existing edge. The edge's timestamp grows by at least 4096, which is
	// one microsecond (likes.Clock.Next). A repeated like keeps the stored liked_at, unless an unlike preceded it in
	// the batch (store.Write.Restarted). $9 identifies such likes by their timestamps.
	//
	// The statement may have waited for the edge's lock, so it checks the deadline again. If the deadline has passed,
	// it divides by zero, because plain SQL can abort only by raising an error; see overdue.
	issueRule = `
		clock = greatest(excluded.clock, e.clock + 4096 / (clock_timestamp() <= $10::timestamptz)::int),
		(liked, liked_at) = (
			select excluded.liked <> superseded,
				case when superseded or e.liked and excluded.liked and excluded.clock <> all($9::bigint[]) then e.liked_at` + keepLikedSQL + ` end
			from (select ` + supersededSQL + ` offset 0) verdict (superseded))`

	// supersededSQL is store.Commit.Supersedes. The present is the sender's clock in $11, plus the time that the statement has
	// taken so far. 1024000000 is likes.ArrivalMargin.
	supersededSQL = `e.liked <> excluded.liked and excluded.clock + 1024000000 < e.clock
				and greatest(excluded.clock + 1024000001, e.clock - 1024000000)
					<= $11::bigint + extract(epoch from clock_timestamp() - statement_timestamp()) * 4096000000`

	// keepLikedSQL ends a CASE. It keeps likes.NeverLiked from replacing the time of an existing edge.
	keepLikedSQL = `
			when excluded.liked_at = '0001-01-01 00:00:00.000001Z' then e.liked_at else excluded.liked_at`

	// replayRule overwrites an edge only if the replay has a later timestamp. On a tie, an unlike wins; see
	// likes.Register.Replay.
	replayRule = `
		liked = excluded.liked, clock = excluded.clock, liked_at = case` + keepLikedSQL + ` end
	where excluded.clock > e.clock or (excluded.clock = e.clock and e.liked and not excluded.liked)`

	// countersSQL updates the counters. The CTE d sums and sorts the changes, so it returns no row until every edge
	// is locked. The CTE c then locks the counters in sorted order.
	countersSQL = returningSQL + `
d as materialized (
	select counter, item_type, item_id, sum(liked::int - was::int) as n
	from up group by 1, 2, 3 order by 1, 2, 3),` + addDeltasSQL
	returningSQL = `
	returning counter, item_type, item_id, user_id, liked, was, clock),`
	addDeltasSQL = `
c as (
	insert into counters as c (counter, item_type, item_id, count, version)
	select counter, item_type, item_id, n, 1 from d where n <> 0` + addToCounterSQL + `
	returning counter, item_type, item_id, count, version)`
	addToCounterSQL = `
	on conflict (counter, item_type, item_id) do update set count = c.count + excluded.count, version = c.version + 1`

	// The result has a row per edge (with its old state, clock and new state), a row per counter (user 0, with count and version)
	// and a row per erased user (counter 0). The caller matches these rows to its writes, and relies on the edge rows
	// and the counter rows being sorted.
	issueSQL       = issueBatchSQL + issueRowsSQL
	cachedIssueSQL = issueBatchSQL + markWritesSQL + issueRowsSQL + markedWritesSQL

	issueBatchSQL = insertSQL + deadlineSQL + conflictSQL + issueRule + countersSQL
	issueRowsSQL  = `,
k as (
	select f.counter, f.item_type, f.item_id, f.count, f.version
	from (select array_agg(counter) as c, array_agg(item_type) as t, array_agg(item_id) as i
		from d where n = 0 having count(*) > 0) same
	cross join lateral likectl_counts(same.c, same.t, same.i) f)
select counter, item_type, item_id, user_id, was, clock, liked::int::bigint from up
union all select counter, item_type, item_id, 0, false, count, version from c
union all select counter, item_type, item_id, 0, false, count, version from k` + goneRows

	replaySQL       = replayBatchSQL + replayRowsSQL
	cachedReplaySQL = replayBatchSQL + markWritesSQL + replayRowsSQL + markedWritesSQL

	replayBatchSQL = insertSQL + conflictSQL + replayRule + countersSQL
	replayRowsSQL  = `
select counter, item_type, item_id, user_id, was, clock, 0::bigint from up
where (select set_config('likectl.causes', $9::text, true)) is not null` + goneRows

	goneRows = `
union all select 0::smallint, 0::smallint, 0::bigint, user_id, false, 0::bigint, 0::bigint from gone`
)

// The statements for tally events take parallel arrays: counters, item types, items, event ids and event times.
const (
	// addSQL inserts events and adds the new ones to their counters. An insert waits for any concurrent insert of the
	// same event, so the CTE "new" holds exactly the events that this statement added. The counters are locked only
	// after all events. Unchanged counters are read with a newer snapshot, so that they include the concurrently
	// inserted events.
	addSQL       = addBatchSQL + addRowsSQL
	cachedAddSQL = addBatchSQL + markAddsSQL + addRowsSQL + markedAddsSQL

	addBatchSQL = `
with w as (
	select * from unnest($1::smallint[], $2::smallint[], $3::bigint[], $4::uuid[], $5::timestamptz[]) as w(c, t, i, e, a)),
new as (
	insert into tally_events (counter, item_type, item_id, event_id, at)
	select c, t, i, e, a from w
	on conflict do nothing
	returning counter, item_type, item_id, event_id),
d as materialized (
	select counter, item_type, item_id, count(*) as n
	from new group by 1, 2, 3 order by 1, 2, 3),
c as (
	insert into counters as c (counter, item_type, item_id, count, version)
	select counter, item_type, item_id, n, 1 from d` + addToCounterSQL + `
	returning counter, item_type, item_id, count, version)`
	addRowsSQL = `,
k as (
	select f.counter, f.item_type, f.item_id, f.count, f.version
	from (select array_agg(c) as c, array_agg(t) as t, array_agg(i) as i
		from (select c, t, i from w except select counter, item_type, item_id from d) s having count(*) > 0) same
	cross join lateral likectl_counts(same.c, same.t, same.i) f)
select counter, item_type, item_id, event_id, 0::bigint, 0::bigint from new
union all select counter, item_type, item_id, null::uuid, count, version from c
union all select counter, item_type, item_id, null::uuid, count, version from k`

	// forgetSQL skips locked events, so that instances which run it concurrently do not wait for each other.
	forgetSQL = `
with gone as (
	delete from tally_events where ctid = any(array(
		select ctid from tally_events where at >= $3::timestamptz and at < $1::timestamptz order by at limit $2::bigint for update skip locked))
	returning at)
select count(*), coalesce(max(at), $3::timestamptz) from gone`
)

// "offset 0" forces one primary key lookup per item, instead of a scan over all of a user's likes.
const (
	countsSQL = `
select n, k.count, k.version
from unnest($2::smallint[], $3::bigint[]) with ordinality as i(t, id, n)
cross join lateral (
	select count, version from counters where counter = $1::smallint and item_type = i.t and item_id = i.id offset 0) k`

	registersSQL = `
select n, e.liked, e.clock, e.liked_at
from unnest($3::smallint[], $4::bigint[]) with ordinality as i(t, id, n)
cross join lateral (
	select liked, clock, liked_at from edges
	where counter = $1::smallint and item_type = i.t and item_id = i.id and user_id = $2::bigint offset 0) e`

	likersSQL = `
select user_id, liked_at from edges
where counter = $1::smallint and item_type = $2::smallint and item_id = $3::bigint and user_id > $4::bigint and ` + rowLikedSQL + `
order by user_id limit $5::bigint`

	// Scan two ranges of the index. A single condition with "or" would also read every row before the page.
	likedBySQL = `
(select item_type, item_id, liked_at from edges
 where user_id = $1::bigint and counter = $2::smallint and item_type = $3::smallint and item_id < $4::bigint and liked
 order by item_type, item_id desc limit $5::bigint)
union all
(select item_type, item_id, liked_at from edges
 where user_id = $1::bigint and counter = $2::smallint and item_type > $3::smallint and liked
 order by item_type, item_id desc limit $5::bigint)
order by item_type, item_id desc limit $5::bigint`

	// Scan one range of the primary key. Tombstones count towards the limit, and the caller filters them out. If the
	// query filtered them, it could time out on a long run of tombstones.
	walkEdgesSQL = `
select counter, item_type, item_id, user_id, liked_at, ` + rowLikedSQL + ` from edges
where (counter, item_type, item_id, user_id) > ($1::smallint, $2::smallint, $3::bigint, $4::bigint)
order by counter, item_type, item_id, user_id limit $5::bigint`
)
