-- +goose Up

-- +goose StatementBegin
-- likectl_advance moves partitions' offsets over the records of a window and returns the epoch of
-- its counts, or fails the whole transaction with LK001. It locks the rows first, in order: each of
-- its statements sees what was committed before it began, so a holder that was replaced meanwhile
-- finds the new epoch.
--
-- The update has no join. The planner would loop over all arrays for each row of this small table.
create or replace function likectl_advance(t text, parts smallint[], epochs bigint[], froms bigint[], tos bigint[], unpub bytea[], life interval)
returns bigint language plpgsql as $$
declare
    moved smallint[];
begin
    perform pg_advisory_xact_lock_shared(hashtextextended('likectl_epoch', 0));
    perform from likectl_log where topic = t and partition = any (parts) order by partition for update;
    with up as (
        update likectl_log
        set next = tos[array_position(parts, partition)], unpublished = unpub[array_position(parts, partition)], until = clock_timestamp() + life
        where topic = t and partition = any (parts) and member is not null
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
