-- +goose Up

-- Earlier releases change counts without announcing them in Redis, and update only the keys of
-- single counts there. While one is still running, this sets likectl_set_generation to the time
-- in microseconds, from which the other instances see that it ran, and when.
-- +goose StatementBegin
create function likectl_note_earlier_release() returns trigger
language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    generation regclass := format('%I.likectl_set_generation', tg_table_schema);
begin
    perform setval(generation, greatest(nextval(generation), (extract(epoch from clock_timestamp()) * 1000000)::bigint));
    return null;
end
$$;
-- +goose StatementEnd
revoke all on function likectl_note_earlier_release from public;

create trigger likectl_note_earlier_release after delete on cache_dirty
when (current_setting('likectl.announces', true) is distinct from 'on') execute function likectl_note_earlier_release();
create trigger likectl_note_earlier_release after update on likectl_log
when (current_setting('likectl.announces', true) is distinct from 'on') execute function likectl_note_earlier_release();
