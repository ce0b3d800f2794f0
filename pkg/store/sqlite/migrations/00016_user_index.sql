-- +goose Up
-- oldest compatible schema: 15

-- With the state and the time, a user's lists and totals need no rows, each of which lies on another page.
DROP INDEX edges_by_user;
CREATE INDEX edges_by_user ON edges (user_id, counter, item_type, item_id DESC, liked, liked_at);
