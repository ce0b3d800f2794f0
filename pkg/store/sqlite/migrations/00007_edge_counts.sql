-- +goose Up
-- Tier 4 in one file. The first three tables are as in Postgres: see store.CountLedger.
CREATE TABLE edge_counts (
    counter    INTEGER NOT NULL,
    item_type  INTEGER NOT NULL,
    item_id    INTEGER NOT NULL,
    shard      INTEGER NOT NULL,
    count      INTEGER NOT NULL,
    changes    INTEGER NOT NULL,
    generation INTEGER NOT NULL DEFAULT 0,
    shards     INTEGER NOT NULL DEFAULT 0,
    rate       INTEGER NOT NULL DEFAULT 0,
    busy_at    INTEGER NOT NULL DEFAULT 0,
    cause      TEXT    NOT NULL DEFAULT '',
    PRIMARY KEY (counter, item_type, item_id, shard)
) STRICT, WITHOUT ROWID;
CREATE INDEX edge_counts_sharded ON edge_counts (counter, item_type, item_id) WHERE shards > 0;

CREATE TABLE likectl_redo (
    topic     TEXT    NOT NULL,
    partition INTEGER NOT NULL,
    redo      BLOB    NOT NULL,
    PRIMARY KEY (topic, partition)
) STRICT;

CREATE TABLE likectl_placements (
    topic      TEXT    PRIMARY KEY,
    partitions INTEGER NOT NULL,
    stripes    INTEGER NOT NULL,
    keyspace   TEXT    NOT NULL
) STRICT;

-- In place of Cassandra: see store.Registers. One row serves as both copies; gone says that it
-- is deleted from the copy by item.
CREATE TABLE registers (
    counter   INTEGER NOT NULL,
    item_type INTEGER NOT NULL,
    item_id   INTEGER NOT NULL,
    user_id   INTEGER NOT NULL,
    clock     INTEGER NOT NULL,
    liked_at  INTEGER NOT NULL,
    liked     INTEGER NOT NULL,
    gone      INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (counter, item_type, item_id, user_id)
) STRICT, WITHOUT ROWID;
CREATE INDEX registers_by_user ON registers (user_id, counter, item_type, item_id DESC);
