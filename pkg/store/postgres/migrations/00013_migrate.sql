-- +goose Up

-- The latest move between tiers: see registry.Registry. There is no row before the first.
create table likectl_migration (
    id      bool   primary key default true check (id),
    version bigint not null,
    record  json   not null,
    writers text[] not null
);

-- The running instances, which a migration waits for.
create table likectl_peers (
    name  text        primary key,
    state json        not null,
    heard timestamptz not null
) with (fillfactor = 50);

-- +goose StatementBegin
-- likectl_fence refuses writes of a tier that a migration has left behind. Whoever removes a
-- writer takes the lock exclusively, and so waits for the transactions that got past here.
--
-- A likectl from before migrations names no writer. It is told apart from psql and pg_restore,
-- which are let through, by the planner settings of its sessions.
create function likectl_fence() returns trigger language plpgsql as $$
declare
    writer  text := coalesce(current_setting('likectl.writer', true), '');
    allowed text[];
begin
    if writer = 'any' or writer = '' and
        (current_setting('plan_cache_mode') <> 'force_generic_plan' or current_setting('enable_seqscan') <> 'off') then
        return null;
    end if;
    perform pg_advisory_xact_lock_shared(hashtextextended('likectl_fence', tg_relid::bigint));
    select writers into allowed from likectl_migration where id;
    if found and writer <> all (allowed) then
        raise exception using errcode = 'LK003', message = case writer
            when '' then 'this database has been migrated by a newer likectl; upgrade this process'
            else format('likectl migrate has closed this database to tier %s; see `likectl migrate status`, and restart this process', writer) end;
    end if;
    return null;
end
$$;
-- +goose StatementEnd

-- Every statement that writes edges or tallies also inserts into counters, if only no rows.
create trigger likectl_fence before insert on counters for each statement execute function likectl_fence();
