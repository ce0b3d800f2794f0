-- +goose Up

-- Topics, daily counts and each item's recent sums: see pkg/top.
create table item_topics (
    item_id   bigint   not null,
    item_type smallint not null,
    topic     text     collate "C" not null,
    primary key (item_type, item_id)
);
create index item_topics_by_topic on item_topics (topic, item_type, item_id);

create table top_days (
    item_id   bigint   not null,
    day       bigint   not null, -- since 1970, in UTC
    count     bigint   not null,
    counter   smallint not null,
    item_type smallint not null,
    primary key (counter, item_type, item_id, day)
) with (fillfactor = 90);
-- The condition is always true. It keeps the planner from using this index to read one item's days.
create index top_days_by_day on top_days (day, counter, item_type, item_id) where item_id > 0;

create table top_sums (id bigint primary key, data bytea not null) with (fillfactor = 80);

-- +goose StatementBegin
-- A role that keeps the top lists goes on working without new grants.
do $$
declare
    granted record;
begin
    for granted in select a.* from pg_class c, aclexplode(c.relacl) a where c.oid = 'top_buckets'::regclass and a.grantee <> 0 loop
        execute format('grant %s on item_topics, top_days, top_sums to %s', granted.privilege_type, granted.grantee::regrole);
    end loop;
end
$$;
-- +goose StatementEnd
