-- +goose Up
-- Items that were merged into others: see pkg/itemmerge.
CREATE TABLE item_merges (
    item_type INTEGER NOT NULL,
    item_id   INTEGER NOT NULL,
    into_type INTEGER NOT NULL,
    into_id   INTEGER NOT NULL,
    finished  INTEGER NOT NULL,
    PRIMARY KEY (item_type, item_id)
) STRICT, WITHOUT ROWID;
