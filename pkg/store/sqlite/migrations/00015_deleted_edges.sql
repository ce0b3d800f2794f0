-- +goose Up

-- The edges that another program has deleted while the change feed is recorded. likectl's next
-- write moves them to the outbox, whose format plain SQL cannot write.
CREATE TABLE deleted_edges (
    counter   INTEGER NOT NULL,
    item_type INTEGER NOT NULL,
    item_id   INTEGER NOT NULL,
    user_id   INTEGER NOT NULL,
    liked     INTEGER NOT NULL,
    clock     INTEGER NOT NULL,
    liked_at  INTEGER NOT NULL
) STRICT;

CREATE TABLE IF NOT EXISTS likectl_notes (name TEXT PRIMARY KEY, text TEXT NOT NULL) STRICT, WITHOUT ROWID;

CREATE TRIGGER edges_delete AFTER DELETE ON edges WHEN EXISTS (SELECT 1 FROM likectl_notes WHERE name = 'recording')
BEGIN INSERT INTO deleted_edges VALUES (old.counter, old.item_type, old.item_id, old.user_id, old.liked, old.clock, old.liked_at); END;
