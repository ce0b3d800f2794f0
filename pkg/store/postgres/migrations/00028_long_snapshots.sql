-- +goose Up
-- oldest compatible schema: 28

-- While a snapshot is open, such as a backup's, Postgres keeps every version of the rows of
-- likectl_log, and an ordinary lookup reads them all. These functions write fewer versions, and
-- find a partition's row by a backward scan of the index. That starts with the version in the last
-- page, which is nearly always the current one. The row comparison makes the planner expect several
-- rows, or it would choose a bitmap scan.

-- Merged index entries would be read oldest first.
alter index likectl_log_pkey set (deduplicate_items = off);

-- +goose StatementBegin
-- likectl_lease is store.Ledger.Lease. Members take turns, so that each counts all that live.
--
-- A lease lasts while its holder is in likectl_members, or until the time that the holder's last
-- window gave it. A renewal therefore changes no row of likectl_log.
--
-- Members that do not reach the log leave the partitions to those that do. While none does, they
-- keep them, and with them the heartbeats without which nobody reads the cache.
--
-- A time later than any that is given now is from before the clock went back, or from another
-- server with a faster one. It counts as past.
create or replace function likectl_lease(t text, parts int, m text, life interval, is_blind bool)
returns table (p smallint, e bigint, n bigint, u bytea)
language plpgsql as $$
declare
    now     timestamptz;
    last    timestamptz;
    living  text[];
    seeing  int;
    fair    int;
    highest int;
    mine    smallint[];
    free    smallint[];
    missing int[];
begin
    perform pg_advisory_xact_lock(hashtextextended('likectl_lease ' || t, 0));
    now := clock_timestamp();
    last := now + greatest(life, interval '1 minute');
    delete from likectl_members where topic = t and (until < now or until > last);
    insert into likectl_members (topic, member, until, blind) values (t, m, now + life, is_blind)
        on conflict (topic, member) do update set until = excluded.until, blind = excluded.blind;
    select array_agg(member), count(*) filter (where not blind) into living, seeing from likectl_members where topic = t;
    fair := case when seeing = 0 then ceil(parts::numeric / cardinality(living)) when is_blind then 0 else ceil(parts::numeric / seeing) end;

    select partition into highest from likectl_log where topic = t order by partition desc limit 1;
    select coalesce(array_agg(i order by i) filter (where l.member = m), '{}'),
        array_agg(i) filter (where i < parts and (l.member is null or l.until not between now and last and l.member <> all (living))),
        array_agg(i) filter (where i < parts and l.partition is null)
    into mine, free, missing
    from generate_series(0, greatest(parts - 1, highest)) i left join lateral (
        select partition, member, until from likectl_log where topic = t and partition <= i and (partition, 0) >= (i, 0) order by partition desc limit 1) l on true;
    if missing is not null then
        insert into likectl_log (topic, partition) select t, unnest(missing) on conflict do nothing;
    end if;

    if cardinality(mine) > fair then
        -- Lock in the order in which windows do.
        perform from likectl_log where topic = t and partition = any (mine[fair + 1:]) order by partition for update;
        update likectl_log set member = null, until = null where topic = t and partition = any (mine[fair + 1:]) and member = m;
        mine := mine[:fair];
    elsif cardinality(mine) < fair and free is not null then
        with taken as (
            update likectl_log set member = m, until = now + life, epoch = epoch + 1 where topic = t and partition = any (array(
                select partition from likectl_log
                where topic = t and partition = any (free) and (member is null or until not between now and last)
                order by partition limit fair - cardinality(mine) for update skip locked))
            returning partition)
        select mine || array_agg(partition) into mine from taken;
    end if;

    -- Releases that do not announce their counts show by this update that they still run.
    if current_setting('likectl.announces', true) is distinct from 'on' then
        perform from likectl_log where topic = t and member = m order by partition for update;
        update likectl_log set until = now + life where topic = t and member = m;
    end if;

    return query select l.partition, l.epoch, l.next, l.unpublished from unnest(mine) i cross join lateral (
        select * from likectl_log where topic = t and partition <= i and (partition, 0) >= (i, 0) order by partition desc limit 1) l
    where l.member = m order by l.partition;
end
$$;
-- +goose StatementEnd

-- +goose StatementBegin
-- likectl_advance moves partitions' offsets over the records of a window and returns the epoch of
-- its counts, or fails the whole transaction with LK001. It locks the rows first, in the order of
-- parts, which is sorted. Each of its statements sees what was committed before it began, so a
-- holder that was replaced meanwhile finds the new epoch.
--
-- The update has no join. The planner would loop over all arrays for each row of this small table.
create or replace function likectl_advance(t text, parts smallint[], epochs bigint[], froms bigint[], tos bigint[], unpub bytea[], life interval)
returns bigint language plpgsql as $$
declare
    locked tid[];
    moved  smallint[];
begin
    perform pg_advisory_xact_lock_shared(hashtextextended('likectl_epoch', 0));
    select array_agg(l.ctid) into locked from unnest(parts) i cross join lateral (
        select ctid from likectl_log where topic = t and partition <= i and (partition, 0) >= (i, 0) order by partition desc limit 1 for update) l;
    with up as (
        update likectl_log
        set next = tos[array_position(parts, partition)], unpublished = unpub[array_position(parts, partition)], until = clock_timestamp() + life
        where ctid = any (locked) and member is not null
            and epoch = epochs[array_position(parts, partition)] and next = froms[array_position(parts, partition)]
        returning partition)
    select coalesce(array_agg(partition), '{}') into moved from up;
    if cardinality(moved) <> cardinality(parts) then
        raise exception using errcode = 'LK001', message = (
            select format('partition %s is at offset %s in lease %s, held by %s, and not at %s in lease %s',
                w.p, coalesce(l.next, 0), coalesce(l.epoch, 0), coalesce(l.member, 'nobody'), w.lo, w.e)
            from unnest(parts, epochs, froms) as w(p, e, lo)
            left join likectl_log l on l.topic = t and l.partition = w.p
            where w.p <> all (moved) order by w.p limit 1);
    end if;
    return (select epoch from likectl_meta);
end
$$;
-- +goose StatementEnd
