-- +goose Up
-- Text ids and their keys: see pkg/ids. The name of an erased user is empty.
CREATE TABLE text_ids (
    key_number INTEGER PRIMARY KEY,
    digest     INTEGER NOT NULL,
    name       TEXT    NOT NULL
) STRICT;

-- The configured counters that this store has had, so that none is renumbered or forgotten.
CREATE TABLE counter_types (
    counter INTEGER PRIMARY KEY,
    name    TEXT    NOT NULL
) STRICT;
