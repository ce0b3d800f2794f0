-- +goose Up

-- Items that were merged into others: see pkg/itemmerge.
create table item_merges (
    item_type smallint not null,
    item_id   bigint   not null,
    into_type smallint not null,
    into_id   bigint   not null,
    finished  boolean  not null,
    primary key (item_type, item_id)
);
