-- +goose Up

-- Text ids and their keys: see pkg/ids. The name of an erased user is empty.
create table text_ids (
    key_number bigint primary key,
    digest     bigint not null,
    name       text   not null
);

-- The configured counters that this store has had, so that none is renumbered or forgotten.
create table counter_types (
    counter smallint primary key,
    name    text     not null
);
