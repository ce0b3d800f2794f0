-- +goose Up

-- A locked item takes no new reactions. Earlier releases name the columns that they write, so they keep this one.
alter table items add column locked boolean not null default false;
