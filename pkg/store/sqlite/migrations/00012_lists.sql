-- +goose Up

-- Topics, daily counts and each item's recent sums: see pkg/top.
CREATE TABLE item_topics (
    item_type INTEGER NOT NULL,
    item_id   INTEGER NOT NULL,
    topic     TEXT    NOT NULL,
    PRIMARY KEY (item_type, item_id)
) STRICT, WITHOUT ROWID;
CREATE INDEX item_topics_by_topic ON item_topics (topic, item_type, item_id);

CREATE TABLE top_days (
    counter   INTEGER NOT NULL,
    item_type INTEGER NOT NULL,
    item_id   INTEGER NOT NULL,
    day       INTEGER NOT NULL, -- since 1970, in UTC
    count     INTEGER NOT NULL,
    PRIMARY KEY (counter, item_type, item_id, day)
) STRICT, WITHOUT ROWID;
CREATE INDEX top_days_by_day ON top_days (day, counter, item_type, item_id);

CREATE TABLE top_sums (id INTEGER PRIMARY KEY, data BLOB NOT NULL) STRICT;
