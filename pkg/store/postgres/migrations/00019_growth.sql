-- +goose Up

-- turn_since is set for the one topic that may change edges: see store.TopicTurns.
-- spread is false for a topic that an earlier version may still be reading. It expects views in
-- stripe 0 and all heartbeats under one key.
alter table likectl_placements add column turn_since timestamptz, add column spread bool not null default false;

alter table likectl_instances drop constraint likectl_instances_id_check, add check (id between 0 and 4095);
