-- +goose Up
-- oldest compatible schema: 28

-- A write also counts as the first (0x10) if its edge has only been unliked so far: see likes.NeverLiked.
-- +goose StatementBegin
create or replace function likectl_record() returns trigger language plpgsql as $$
declare
    entries bytea;
    causes  bytea;
    homes   bytea;
    here    int;
begin
    if tg_op = 'DELETE' then
        select string_agg(int2send(counter) || int2send(item_type) || int8send(item_id) || int8send(user_id) || '\x7fffffffffffffff'::bytea
            || timestamptz_send(case when liked then liked_at else '-infinity' end) || '\x800000000000000020'::bytea, '')
        into entries from removed;
    elsif tg_table_name = 'tally_events' then
        select string_agg(int2send(counter) || int2send(item_type) || int8send(item_id) || uuid_send(event_id)
            || '\x8000000000000000'::bytea || timestamptz_send(at) || '\x00'::bytea, '')
        into entries from added;
    elsif tg_op = 'INSERT' then
        select string_agg(int2send(counter) || int2send(item_type) || int8send(item_id) || int8send(user_id) || int8send(clock)
            || '\x8000000000000000'::bytea || timestamptz_send(case when liked then liked_at else '-infinity' end) || '\x10'::bytea, '')
        into entries from added;
    elsif exists (select from added) then
        select string_agg(entry, '') into entries from (
            select int2send(counter) || int2send(item_type) || int8send(item_id) || int8send(user_id) || int8send(max(clock))
                || timestamptz_send(coalesce(max(liked_at) filter (where liked and not fresh), '-infinity'))
                || timestamptz_send(coalesce(max(liked_at) filter (where liked and fresh), '-infinity'))
                || case when bool_or(not fresh and not liked and liked_at = '0001-01-01 00:00:00.000001Z') then '\x10'::bytea else '\x20' end as entry
            from (select *, true as fresh from added union all select *, false from removed) versions
            group by counter, item_type, item_id, user_id) paired;
    end if;
    if entries is null then
        return null;
    end if;
    select home, cluster into homes, here from likectl_slots where id;
    if btrim(homes, set_byte('\x00', 0, here)) <> '' then
        select string_agg(substr(entries, i, 45), '') into entries from generate_series(1, length(entries), 45) i
        where here = get_byte(homes, likectl_slot((get_byte(entries, i + 1) * 256 + get_byte(entries, i + 2))::smallint,
            ('x' || encode(substr(entries, i + 4, 8), 'hex'))::bit(64)::bigint));
    end if;
    if entries is not null then
        causes := decode(coalesce(current_setting('likectl.causes', true), ''), 'hex');
        insert into change_outbox (data) values ('\x01'::bytea || int4send(length(causes)) || causes || entries);
    end if;
    return null;
end
$$;
-- +goose StatementEnd
