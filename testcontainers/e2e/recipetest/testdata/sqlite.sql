-- +goose Up
create table pins (
    item_type integer not null,
    item_id   integer not null,
    user_id   integer not null,
    note      text    not null,
    primary key (item_type, item_id, user_id)
) strict, without rowid;
create index pins_by_user on pins (user_id);

create table mutes (
    muter_id integer not null,
    muted_id integer not null,
    primary key (muter_id, muted_id)
) strict, without rowid;
create index mutes_by_muted on mutes (muted_id);
