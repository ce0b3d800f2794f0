-- +goose Up

-- Which database has the items and text ids of each slot: see tables.Layout. catalog_home has a
-- byte for each slot, and is null while the first database has them all.
alter table likectl_slots
    add column catalog_version bigint   not null default 0,
    add column catalog_home    bytea    check (length(catalog_home) = 256),
    add column catalog_spread  bool     not null default false,
    add column catalog_move    bigint   not null default 0,
    add column catalog_source  smallint not null default 0;

-- +goose StatementBegin
-- likectl_holds fails unless this database has the rows of the keys in the caller's snapshot, because
-- a missing item would be taken for a public one. Text ids have no types. Null keys stand for all.
-- If divided is set, the caller knows that this is not the first database.
create function likectl_holds(types smallint[], keys bigint[], divided bool) returns bool
language plpgsql stable as $$
declare
    homes bytea;
    own   smallint;
begin
    select catalog_home, cluster into homes, own from likectl_slots where id;
    if homes is null then
        if not divided then
            return true;
        end if;
    elsif keys is not null and not exists (
        select from unnest(types, keys) as k(t, i) where get_byte(homes, likectl_slot(coalesce(t, 0::smallint), i)) <> own) then
        return true;
    end if;
    raise exception using errcode = 'LK004', message = 'these items or text ids are in another database';
end
$$;
-- +goose StatementEnd

-- +goose StatementBegin
-- likectl_keeps is likectl_holds for writes. Its lock keeps the slots here until the transaction
-- ends. The function is volatile, so the check has a snapshot from after the lock.
create function likectl_keeps(types smallint[], keys bigint[], divided bool) returns bool
language plpgsql as $$
begin
    perform pg_advisory_xact_lock_shared(hashtextextended('likectl_catalog', 0));
    perform likectl_holds(types, keys, divided);
    return true;
end
$$;
-- +goose StatementEnd
