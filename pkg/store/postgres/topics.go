package postgres

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/store"
)

var _ store.TopicTurns = (*Store)(nil)

const (
	// topicTurnSQL reports whether topic $1 has the turn, which is the exclusive right to change edges. It also
	// reports whether the turn may be handed over, which is the case once it has lasted for the interval $2. A turn
	// that began in the future may be handed over too, since the clock must have been set back.
	topicTurnSQL = `
select turn_since is not null, not exists (
	select from likectl_placements where turn_since between clock_timestamp() - $2::interval and clock_timestamp())
from likectl_placements where topic = $1::text`

	// Rows are locked in the order in which lease renewals lock them.
	takeTopicTurnSQL = `
with fenced as materialized (
	select topic, partition from likectl_log where topic <> $1::text order by topic, partition for update),
leases as (update likectl_log set epoch = epoch + 1 where (topic, partition) in (select * from fenced)),
counts as (update likectl_meta set epoch = epoch + 1 where exists (select from likectl_placements where turn_since is not null))
update likectl_placements set turn_since = case when topic = $1 then clock_timestamp() end`
)

// TakeTurn implements [store.TopicTurns]. If no topic has had the turn before, the database's epoch does not change.
func (s *Store) TakeTurn(ctx context.Context, topic string, least time.Duration) (has bool, err error) {
	err = s.transact(ctx, "give the turn to topic "+topic, func(tx pgx.Tx) error {
		var free bool
		look := func() error {
			has, free = false, false
			_, err := noRow(tx.QueryRow(ctx, topicTurnSQL, topic, least).Scan(&has, &free))
			return err
		}
		if err := look(); err != nil || has || !free { // check first, to avoid pausing the other topic's windows
			return err
		}
		if _, err := tx.Exec(ctx, pauseWindowsSQL); err != nil {
			return err
		}
		if err := look(); err != nil || has || !free {
			return err
		}
		has = true
		_, err := tx.Exec(ctx, takeTopicTurnSQL, topic)
		return err
	})
	return has && err == nil, err
}

// RaiseEpoch outdates all versions of counts. Like a rewind, it first waits for the windows under way.
func (s *Store) RaiseEpoch(ctx context.Context) error {
	return s.transact(ctx, "begin a new epoch", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, pauseWindowsSQL+"; "+raiseEpochSQL)
		return err
	})
}

// Topics returns the topics for which the database has offsets.
func (s *Store) Topics(ctx context.Context) ([]string, error) {
	return list(ctx, s, "list the topics", func(topic *string) []any { return []any{topic} }, "select distinct topic from likectl_log order by topic")
}

// HasAggregators reports whether an aggregator is applying any topic to the database.
func (s *Store) HasAggregators(ctx context.Context) (bool, error) {
	alive, err := list(ctx, s, "list the aggregators", func(b *bool) []any { return []any{b} }, "select until > clock_timestamp() from likectl_members")
	return slices.Contains(alive, true), err
}

// ReplaceTopics forgets all applied offsets, and binds the database to the start of one topic. It raises the epoch,
// because the versions of counts are offsets.
func (s *Store) ReplaceTopics(ctx context.Context, topic string) error {
	const forgetSQL = "; " + raiseEpochSQL + "; delete from likectl_log; delete from likectl_members"
	return s.transact(ctx, "bind topic "+topic, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, pauseWindowsSQL+forgetSQL); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, "insert into likectl_log (topic, partition) values ($1::text, 0)", topic)
		return err
	})
}

// Spread reports whether all readers of the topic support two features: view events in any stripe, and a separate
// heartbeat key for each database. The flag is stored in likectl_placements.
func (s *Store) Spread(ctx context.Context, topic string) (bool, error) {
	found, err := list(ctx, s, "read the topic's layout", func(b *bool) []any { return []any{b} }, "select spread from likectl_placements where topic = $1::text", topic)
	return slices.Contains(found, true), err
}
