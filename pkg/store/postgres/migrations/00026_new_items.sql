-- +goose Up

-- A new item ends only its cached absence, and leaves the other items of its bucket cached: see
-- journal.Inserted. Earlier releases ignore the column.
alter table likectl_journal add column new_items boolean not null default false;

-- +goose StatementBegin
create or replace function likectl_journal_change() returns trigger
language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    execute format('insert into %I.likectl_journal (buckets, new_items) select array_agg(distinct b), $1 '
        'from (select unnest(array[%s]) as b from (%s) r) k having count(*) > 0', tg_table_schema, tg_argv[0], tg_argv[1])
    using tg_op = 'INSERT' and tg_table_name = 'items';
    return null;
end
$$;
-- +goose StatementEnd
