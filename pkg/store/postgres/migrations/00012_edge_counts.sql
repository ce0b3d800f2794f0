-- +goose Up

-- Set counters whose edges are in Cassandra (tier 4 and up): see store.CountLedger. They are
-- apart from counters so that both tiers can count side by side during a migration.
--
-- Shard 0 is the counter itself. While it has shards, it holds only the generation and why, and
-- shard n holds the part of stripe n - 1. Fillfactor as in counters.
create table edge_counts (
    item_id    bigint   not null,
    count      bigint   not null,
    changes    bigint   not null,
    generation int      not null default 0,
    counter    smallint not null,
    item_type  smallint not null,
    shard      smallint not null,
    shards     smallint not null default 0,
    rate       bigint,
    busy_at    timestamptz,
    cause      text,
    primary key (counter, item_type, item_id, shard)
) with (fillfactor = 60);
create index edge_counts_sharded on edge_counts (counter, item_type, item_id) where shards > 0;

-- The registers that the last window of a partition has counted, until they are known to be in
-- Cassandra. Every window rewrites its rows, so the settings are those of likectl_log.
create table likectl_redo (
    partition smallint not null,
    topic     text     not null,
    redo      bytea    not null,
    primary key (topic, partition)
) with (
    fillfactor = 10, toast_tuple_target = 8160,
    autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000, autovacuum_vacuum_cost_delay = 0, vacuum_truncate = off,
    toast.autovacuum_vacuum_scale_factor = 0, toast.autovacuum_vacuum_threshold = 2000, toast.autovacuum_vacuum_cost_delay = 0, toast.vacuum_truncate = off
);
alter table likectl_redo alter column redo set storage external;

-- Where the edges of a topic are: see store.Placement.
create table likectl_placements (
    topic      text     primary key,
    partitions smallint not null,
    stripes    smallint not null,
    keyspace   text     not null
);
