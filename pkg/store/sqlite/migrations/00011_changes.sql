-- +goose Up

-- The change feed and the top lists: see pkg/store/outbox, pkg/changes and pkg/top.
CREATE TABLE change_outbox (id INTEGER PRIMARY KEY, data BLOB NOT NULL) STRICT;
CREATE TABLE change_pages (id INTEGER PRIMARY KEY, data BLOB NOT NULL) STRICT;
CREATE TABLE change_held (id INTEGER PRIMARY KEY, data BLOB NOT NULL) STRICT;
CREATE TABLE change_jobs (id INTEGER PRIMARY KEY, data BLOB NOT NULL) STRICT;
CREATE TABLE top_buckets (id INTEGER PRIMARY KEY, data BLOB NOT NULL) STRICT;
CREATE TABLE top_lists (id INTEGER PRIMARY KEY, data BLOB NOT NULL) STRICT;
