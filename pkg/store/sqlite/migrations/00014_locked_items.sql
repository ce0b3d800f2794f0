-- +goose Up

-- A locked item takes no new reactions.
ALTER TABLE items ADD COLUMN locked INTEGER NOT NULL DEFAULT 0;
