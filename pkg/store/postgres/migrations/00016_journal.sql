-- +goose Up

-- The buckets (pkg/journal) that each statement has changed. Readers find new rows by comparing
-- transaction ids with their last snapshot, so writers share no lock and may commit in any order.
create table likectl_journal (
    writer  xid8      not null default pg_current_xact_id(),
    buckets integer[] not null
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000, vacuum_truncate = off);
create index likectl_journal_by_writer on likectl_journal (writer);
alter table likectl_journal replica identity full;

-- The arguments are a list of expressions for buckets, and the rows to compute them from. It runs
-- with its owner's rights, so that a role which may change the catalog needs no new grant.
-- +goose StatementBegin
create function likectl_journal_change() returns trigger
language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    execute format('insert into %I.likectl_journal (buckets) select array_agg(distinct b) '
        'from (select unnest(array[%s]) as b from (%s) r) k having count(*) > 0', tg_table_schema, tg_argv[0], tg_argv[1]);
    return null;
end
$$;
-- +goose StatementEnd
revoke all on function likectl_journal_change from public;

-- +goose StatementBegin
do $$
declare
    t record;
begin
    for t in
        select * from (values
            ('items', 'item_id % 262139'),
            ('item_blocks', '262139 + blocked_id % 262139'),
            ('blocks', '262139 + blocker_id % 262139, 262139 + blocked_id % 262139'),
            ('follows', '262139 + follower_id % 262139'),
            ('text_ids', '524278 + key_number % 262139')) as a(name, buckets)
        cross join (values
            ('insert', 'referencing new table as added', 'table added'),
            ('update', 'referencing new table as added old table as removed', 'table added union all table removed'),
            ('delete', 'referencing old table as removed', 'table removed'),
            ('truncate', '', 'select')) as b(event, transition, source)
    loop
        execute format('create trigger likectl_journal_%s after %1$s on %I %s execute function likectl_journal_change(%L, %L)',
            t.event, t.name, t.transition, case t.event when 'truncate' then '-1' else t.buckets end, t.source);
    end loop;
end
$$;
-- +goose StatementEnd

-- Earlier releases remove dirty rows without dropping the users' sets from the cache. While one
-- is still running, each removal advances this sequence, which invalidates all sets.
create sequence likectl_set_generation;
select nextval('likectl_set_generation');
grant select on sequence likectl_set_generation to public;

-- +goose StatementBegin
create function likectl_outdate_sets() returns trigger
language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    perform nextval(format('%I.likectl_set_generation', tg_table_schema));
    return null;
end
$$;
-- +goose StatementEnd

create trigger likectl_outdate_sets after delete on cache_dirty for each row
when (current_setting('likectl.drops_sets', true) is distinct from 'on') execute function likectl_outdate_sets();
