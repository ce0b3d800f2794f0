-- +goose Up
-- The user who has the data of each merged user: see itemmerge.Stores.MergedUsers. into_id follows
-- later merges, and becomes 0 when that user is erased.
CREATE TABLE user_merges (
    user_hash BLOB    PRIMARY KEY,
    into_id   INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX user_merges_by_target ON user_merges (into_id) WHERE into_id > 0;
