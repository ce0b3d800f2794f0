package postgres

// The names of the prepared statements of the count ledger.
const (
	deltasStatement     = "likectl_deltas"
	talliesStatement    = "likectl_tallies"
	readCountsStatement = "likectl_read_counts"
	removedStatement    = "likectl_removed"
)

func countStatements() []statement {
	return []statement{
		{deltasStatement, deltasSQL},
		{talliesStatement, talliesSQL},
		{readCountsStatement, readCountsSQL},
		{removedStatement, removedSQL},
	}
}

// In these statements, the low 40 bits of a counter's version hold its number of changes. The high bits hold its
// generation, which grows whenever Reshape rewrites the counter. See store.Generation.
const (
	// deltasSQL adds a window's changes to the counters, locking their rows in key order. It runs after the SQL
	// function likectl_advance, whose lock keeps Reshape from rewriting any counter until the commit.
	deltasSQL = `
with redo as (
	insert into likectl_redo as r (topic, partition, redo)
	select $1::text, p, b from unnest($2::smallint[], $3::bytea[]) as w(p, b)
	on conflict (topic, partition) do update set redo = excluded.redo),
recorded as (
	insert into change_outbox (data) select nullif($9::bytea, '') where length($9::bytea) <> 5 and ` + recordingSQL + `),
d as materialized (
	select c, t, i, case when b.shards > 0 then s + 1 else 0 end::smallint as shard, sum(n)::bigint as n
	from unnest($4::smallint[], $5::smallint[], $6::bigint[], $7::smallint[], $8::bigint[]) as w(c, t, i, s, n)
	left join lateral (
		select shards from edge_counts where counter = w.c and item_type = w.t and item_id = w.i and shard = 0 offset 0) b on true
	group by 1, 2, 3, 4 order by 1, 2, 3, 4)
insert into edge_counts as e (counter, item_type, item_id, shard, count, changes)
select c, t, i, shard, n, 1 from d
on conflict (counter, item_type, item_id, shard) do update set count = e.count + excluded.count, changes = e.changes + 1
returning counter, item_type, item_id, count, (generation::bigint << 40) + changes, shard`

	// talliesSQL returns the same columns as deltasSQL. An extra row, with counter 0, holds the number of new events.
	talliesSQL = addBatchSQL + `
select counter, item_type, item_id, count, version, 0::smallint from c
union all select 0::smallint, 0::smallint, 0::bigint, count(*), 0, 0::smallint from new`

	removedSQL = `
with dirty as (
	insert into cache_dirty (counters, types, items, users) values ($1::smallint[], $2::smallint[], $3::bigint[], $4::bigint[]))
update erasures e set edges = edges + r.liked, tombstones = tombstones + r.unliked
from (select h, count(*) filter (where l) as liked, count(*) filter (where not l) as unliked
	from unnest($5::uuid[], $6::bool[]) as w(h, l) group by h order by h) r
where e.user_hash = r.h`

	// The first result column is the kind of row: 0 for the epoch, 1 for a count, 2 for an erasure and 3 for an offset.
	// The second column is the position of the key, user or partition in the request, counting from 1.
	readCountsSQL = `
select 0::smallint, 0::bigint, epoch, 0::bigint, (select convert_to(topic, 'UTF8') from likectl_placements where topic > '' and turn_since is not null)
from likectl_meta where id
union all
select 1::smallint, n, k.count, k.version, null
from unnest($2::smallint[], $3::smallint[], $4::bigint[], $5::smallint[], $6::bool[]) with ordinality as i(c, t, id, s, tally, n)
cross join lateral (
	select sum(count)::bigint as count, ((max(generation)::bigint << 40) + sum(changes))::bigint as version from edge_counts
	where not i.tally and counter = i.c and item_type = i.t and item_id = i.id and (i.s = 0 or shard = i.s) having count(*) > 0
	union all
	select count, version from counters where i.tally and counter = i.c and item_type = i.t and item_id = i.id offset 0) k
union all
select 2::smallint, n, g.begun::int::bigint, 0, null
from unnest($7::uuid[]) with ordinality as i(h, n)
cross join lateral (
	select begun_at > '-infinity' as begun from erasures where user_hash = i.h and begun_at >= '-infinity' offset 0) g
union all
select 3::smallint, n, l.next, 0, (select redo from likectl_redo where $9::bool and topic = $1::text and partition = i.p)
from unnest($8::smallint[]) with ordinality as i(p, n)
cross join lateral (select next from likectl_log where topic = $1::text and ` + partitionRowSQL + `) l`

	// clearRedoSQL clears a partition's redo record if the lease and the offset are still the given ones. It locks
	// the partition's row in likectl_log. If a window is being committed, it therefore waits and compares the new
	// offset.
	clearRedoSQL = `
with held as materialized (
	select from likectl_log where topic = $1::text and partition = $2::smallint and epoch = $3::bigint and next = $4::bigint for share)
update likectl_redo set redo = '' where topic = $1 and partition = $2 and exists (select from held)`

	pauseWindowsSQL = "select pg_advisory_xact_lock(hashtextextended('likectl_epoch', 0))"

	shapesSQL = `
select counter, item_type, item_id, k.count, k.version, shards, coalesce(cause, ''), coalesce(rate, 0), coalesce(busy_at, 'epoch')
from edge_counts b cross join lateral (
	select sum(count)::bigint as count, ((max(generation)::bigint << 40) + sum(changes))::bigint as version from edge_counts
	where counter = b.counter and item_type = b.item_type and item_id = b.item_id) k`
	shapeSQL   = shapesSQL + " where counter = $1::smallint and item_type = $2::smallint and item_id = $3::bigint and shard = 0"
	shardedSQL = shapesSQL + " where shards > 0 order by 1, 2, 3"

	dropCountSQL = "delete from edge_counts where counter = $1::smallint and item_type = $2::smallint and item_id = $3::bigint"
	putCountSQL  = `
with dirty as (
	insert into cache_dirty (counters, types, items, users) values (array[$1::smallint], array[$2::smallint], array[$3::bigint], array[0::bigint]))
insert into edge_counts (counter, item_type, item_id, shard, count, changes, generation, shards, cause, rate, busy_at)
select $1, $2, $3, s, case when s = least($6::int, 1) then $4::bigint else 0 end, 0, $5::int, case when s = 0 then $6 else 0 end,
	why.cause, why.rate, why.busy_at
from generate_series(0, $6) s
left join (select $7::text as cause, $8::bigint as rate, $9::timestamptz as busy_at) why on s = 0 and $6 > 0`

	noteBusySQL = `
update edge_counts set rate = $4::bigint, busy_at = $5::timestamptz
where counter = $1::smallint and item_type = $2::smallint and item_id = $3::bigint and shard = 0 and shards > 0`

	countKeysSQL = `
select counter, item_type, item_id from edge_counts
where (counter, item_type, item_id) > ($1::smallint, $2::smallint, $3::bigint) and shard = 0
order by counter, item_type, item_id limit $4::bigint`

	// sampleCountsSQL samples table pages in the same way as sampleSQL.
	sampleCountsSQL = `
select counter, item_type, item_id from edge_counts
tablesample system (least(100, coalesce((select 110.0 * $1::int / nullif(greatest(reltuples, 0), 0) from pg_class where oid = 'edge_counts'::regclass), 100)))
where shard = 0 limit $1::int`
	estimateCountsSQL = "select greatest(reltuples, 0)::bigint from pg_class where oid = 'edge_counts'::regclass"

	placementsSQL = "select topic, partitions, stripes, keyspace from likectl_placements order by topic"
	placeSQL      = `
with gone as (delete from likectl_placements where topic = $1::text and $2::smallint = 0)
insert into likectl_placements (topic, partitions, stripes, keyspace, spread) select $1, $2, $3::smallint, $4::text, true where $2 > 0 on conflict do nothing`
)
