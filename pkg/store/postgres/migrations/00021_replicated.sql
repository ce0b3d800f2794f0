-- +goose Up

-- Logical replication fires no statement triggers for inserts, updates and deletes. These row triggers
-- fill the journal instead. They fire only while session_replication_role is replica.
-- +goose StatementBegin
create function likectl_journal_row() returns trigger
language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    execute format('insert into %I.likectl_journal (buckets) select array_agg(distinct b) '
        'from (select unnest(array[%s]) as b from (select ($1).* union all select ($2).*) r) k where b is not null',
        tg_table_schema, tg_argv[0]) using new, old;
    return null;
end
$$;
-- +goose StatementEnd
revoke all on function likectl_journal_row from public;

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
    loop
        execute format('create trigger likectl_journal_row after insert or update or delete on %I '
            'for each row execute function likectl_journal_row(%L)', t.name, t.buckets);
        execute format('alter table %I enable replica trigger likectl_journal_row, enable always trigger likectl_journal_truncate', t.name);
    end loop;
end
$$;
-- +goose StatementEnd
