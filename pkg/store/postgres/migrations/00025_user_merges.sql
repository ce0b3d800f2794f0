-- +goose Up

-- The user who has the data of each merged user: see itemmerge.Stores.MergedUsers. into_id follows
-- later merges, and becomes 0 when that user is erased.
create table user_merges (
    user_hash uuid   primary key,
    into_id   bigint not null
);
create index user_merges_by_target on user_merges (into_id) where into_id > 0;

-- +goose StatementBegin
-- A role that erases users goes on working without new grants.
do $$
declare
    granted record;
begin
    for granted in select a.* from pg_class c, aclexplode(c.relacl) a where c.oid = 'erasures'::regclass and a.grantee <> 0 loop
        execute format('grant %s on user_merges to %s', granted.privilege_type, granted.grantee::regrole);
    end loop;
end
$$;

-- An instance of an earlier release finishes erasures without knowing the table.
create function likectl_forget_target() returns trigger language plpgsql as $$
begin
    update user_merges set into_id = coalesce(old.into_id, 0) where into_id = old.user_id and into_id > 0;
    return null;
end
$$;

-- It replaces a user's bucket by journal.AllUsers, with its owner's rights, as the journal's triggers write.
do $$
begin
    execute format('create function likectl_journal_erase(integer) returns void '
        'language sql security definer set search_path = pg_catalog, pg_temp as %L',
        format('update %I.likectl_journal set buckets = array_remove(buckets, $1) || -2 where $1 / 262139 = 1 and $1 = any(buckets)', current_schema()));
end
$$;
-- +goose StatementEnd

create trigger likectl_forget_target after update on erasures for each row
when (old.finished_at is null and new.finished_at is not null) execute function likectl_forget_target();
