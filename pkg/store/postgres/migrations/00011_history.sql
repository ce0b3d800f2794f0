-- +goose Up

-- The history of the database, which is part of every count's version and only grows,
-- and the server on which it was last seen. The server's own timeline cannot serve:
-- pg_upgrade sets it back to 1, and some services do not let it be read. All are null
-- until the first connection; server_id and server_timeline also where they cannot be read.
alter table likectl_meta
    add column history         bigint,
    add column server_started  bigint, -- pg_postmaster_start_time() in microseconds
    add column server_id       text,   -- the system identifier, which initdb draws
    add column server_timeline bigint;
