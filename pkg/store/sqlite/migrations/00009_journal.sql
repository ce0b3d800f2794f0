-- +goose Up
-- The buckets (pkg/journal) of the last 16,384 changes of items, blocks, follows and text ids.
-- There is one writer at a time, so revisions are in the order of commits.
CREATE TABLE likectl_journal (
    revision INTEGER PRIMARY KEY,
    bucket   INTEGER NOT NULL
) STRICT;

-- +goose StatementBegin
CREATE TRIGGER journal_trim AFTER INSERT ON likectl_journal WHEN new.revision % 1024 = 0
BEGIN DELETE FROM likectl_journal WHERE revision <= new.revision - 16384; END;

CREATE TRIGGER journal_items_insert AFTER INSERT ON items
BEGIN INSERT INTO likectl_journal (bucket) VALUES (new.item_id % 262139); END;
CREATE TRIGGER journal_items_update AFTER UPDATE ON items
BEGIN INSERT INTO likectl_journal (bucket) VALUES (old.item_id % 262139), (new.item_id % 262139); END;
CREATE TRIGGER journal_items_delete AFTER DELETE ON items
BEGIN INSERT INTO likectl_journal (bucket) VALUES (old.item_id % 262139); END;

CREATE TRIGGER journal_item_blocks_insert AFTER INSERT ON item_blocks
BEGIN INSERT INTO likectl_journal (bucket) VALUES (262139 + new.blocked_id % 262139); END;
CREATE TRIGGER journal_item_blocks_update AFTER UPDATE ON item_blocks
BEGIN INSERT INTO likectl_journal (bucket) VALUES (262139 + old.blocked_id % 262139), (262139 + new.blocked_id % 262139); END;
CREATE TRIGGER journal_item_blocks_delete AFTER DELETE ON item_blocks
BEGIN INSERT INTO likectl_journal (bucket) VALUES (262139 + old.blocked_id % 262139); END;

CREATE TRIGGER journal_blocks_insert AFTER INSERT ON blocks
BEGIN INSERT INTO likectl_journal (bucket) VALUES (262139 + new.blocker_id % 262139), (262139 + new.blocked_id % 262139); END;
CREATE TRIGGER journal_blocks_update AFTER UPDATE ON blocks
BEGIN INSERT INTO likectl_journal (bucket) VALUES (262139 + old.blocker_id % 262139), (262139 + old.blocked_id % 262139), (262139 + new.blocker_id % 262139), (262139 + new.blocked_id % 262139); END;
CREATE TRIGGER journal_blocks_delete AFTER DELETE ON blocks
BEGIN INSERT INTO likectl_journal (bucket) VALUES (262139 + old.blocker_id % 262139), (262139 + old.blocked_id % 262139); END;

CREATE TRIGGER journal_follows_insert AFTER INSERT ON follows
BEGIN INSERT INTO likectl_journal (bucket) VALUES (262139 + new.follower_id % 262139); END;
CREATE TRIGGER journal_follows_update AFTER UPDATE ON follows
BEGIN INSERT INTO likectl_journal (bucket) VALUES (262139 + old.follower_id % 262139), (262139 + new.follower_id % 262139); END;
CREATE TRIGGER journal_follows_delete AFTER DELETE ON follows
BEGIN INSERT INTO likectl_journal (bucket) VALUES (262139 + old.follower_id % 262139); END;

CREATE TRIGGER journal_text_ids_insert AFTER INSERT ON text_ids
BEGIN INSERT INTO likectl_journal (bucket) VALUES (524278 + new.key_number % 262139); END;
-- +goose StatementEnd
