-- +goose Up
create table pins (
    item_type smallint not null,
    item_id   bigint   not null,
    user_id   bigint   not null,
    note      text     not null,
    primary key (item_type, item_id, user_id)
);
create index pins_by_user on pins (user_id);

create table mutes (
    muter_id bigint not null,
    muted_id bigint not null,
    primary key (muter_id, muted_id)
);
create index mutes_by_muted on mutes (muted_id);
