package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/store"
)

var _ store.CounterWatcher = (*Store)(nil)

// Triggers fill the list, so it also has the writes of earlier releases and of plain SQL. They exist only during a move.
const (
	// The table is unlogged, so a crash or failover, which may undo writes without firing a trigger, empties it. Its
	// first row, with counter 0, shows that this has not happened.
	//
	// Row security closes the table to other roles, whatever the default privileges are, so the function runs with its
	// owner's rights. A writer has already locked the counter's row, so locking its entry adds no wait between writers.
	createWatchSQL = `
create unlogged table likectl_moving (
	item_id bigint not null, stamp bigint not null, counter smallint not null, item_type smallint not null, shard smallint not null,
	primary key (counter, item_type, item_id, shard)
) with (fillfactor = 60, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000, vacuum_truncate = off);
alter table likectl_moving enable row level security;
insert into likectl_moving values (0, txid_current(), 0, 0, 0);
create function likectl_note_moving() returns trigger language plpgsql security definer as $$
declare
	r record := coalesce(new, old);
	part smallint := 0;
begin
	if tg_table_name = 'edge_counts' then
		part := r.shard;
	end if;
	insert into likectl_moving select r.item_id, txid_current(), r.counter, r.item_type, part
	from likectl_slots where id and get_byte(states, likectl_slot(r.item_type, r.item_id)) <> 0
	on conflict (counter, item_type, item_id, shard) do update set stamp = excluded.stamp;
	return null;
end $$;
revoke all on function likectl_note_moving from public;
do $$ begin
	execute format('alter function likectl_note_moving set search_path = %s, pg_temp', ` + namespaceSQL + `::regnamespace);
end $$`

	// CREATE TRIGGER waits for the transactions that are writing to the table, so every later commit is listed.
	watchTableSQL = `
create trigger likectl_moving after insert or update or delete on %[1]s for each row
when (current_setting('` + copierSetting + `', true) is distinct from 'on') execute function likectl_note_moving();
alter table %[1]s enable always trigger likectl_moving`

	// A trigger's xmin changes when it is disabled, and a table's file when it is truncated.
	watchSQL = `
select concat((select stamp from likectl_moving where counter = 0), ' ', string_agg(concat(t.xmin, ' ', c.relfilenode), ' ' order by c.oid))
from pg_trigger t join pg_class c on c.oid = t.tgrelid
where t.tgrelid = any('{counters,edge_counts}'::regclass[]) and t.tgname = 'likectl_moving'`

	changedCountersSQL = `
select counter, item_type, item_id, shard, stamp from likectl_moving
where (counter, item_type, item_id, shard) > ($1::smallint, $2::smallint, $3::bigint, $4::smallint)
order by counter, item_type, item_id, shard limit $5::bigint`

	// A mark has shard -1, which no writer locks.
	markCountersSQL = `
insert into likectl_moving select i, txid_current(), c, t, -1 from unnest($1::smallint[], $2::smallint[], $3::bigint[]) as k(c, t, i)
on conflict (counter, item_type, item_id, shard) do update set stamp = excluded.stamp`

	// Waiting for a writer's entry could deadlock, and that entry has to stay anyway.
	settleCountersSQL = `
delete from likectl_moving where ctid = any(array(
	select m.ctid from unnest($1::smallint[], $2::smallint[], $3::bigint[], $4::smallint[], $5::bigint[]) as k(c, t, i, shard, stamp)
	cross join lateral (
		select ctid from likectl_moving
		where counter = k.c and item_type = k.t and item_id = k.i and shard = k.shard and stamp = k.stamp for update skip locked) m))`

	isWatchedSQL = "select exists (select from pg_trigger where tgrelid = to_regclass($1::text) and tgname = 'likectl_moving')"
	dropWatchSQL = "drop function if exists likectl_note_moving; drop table if exists likectl_moving"
)

var watchedTables = []string{"counters", "edge_counts"}

// WatchCounters implements [store.CounterWatcher]. The role must own the tables.
func (s *Store) WatchCounters(ctx context.Context) error {
	const what = "start listing the changed counters"
	var allowed bool
	err := s.smallRead(ctx, what, func(ctx context.Context) error {
		return s.pool.QueryRow(ctx, "select "+ownsSQL+" and has_schema_privilege("+namespaceSQL+", 'create')").Scan(&allowed)
	})
	if err != nil {
		return err
	}
	if !allowed {
		return fmt.Errorf("the role may not create triggers in %s: %w", s.place, errors.ErrUnsupported)
	}
	if err := s.UnwatchCounters(ctx); err != nil {
		return err
	}
	if err := s.change(ctx, what, createWatchSQL); err != nil {
		return err
	}
	for _, table := range watchedTables { // one at a time, so that the locks cannot deadlock with writers
		err := tableStore{s: s}.withLockRetries(ctx, what, func(tx pgx.Tx) error {
			return alterTable(ctx, tx, watchTableSQL, table)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// UnwatchCounters implements [store.CounterWatcher].
func (s *Store) UnwatchCounters(ctx context.Context) error {
	const what = "stop listing the changed counters"
	for _, table := range watchedTables {
		err := tableStore{s: s}.withLockRetries(ctx, what, func(tx pgx.Tx) error {
			var watched bool
			err := tx.QueryRow(ctx, isWatchedSQL, table).Scan(&watched)
			if err != nil || !watched {
				return err
			}
			return alterTable(ctx, tx, "drop trigger likectl_moving on %s", table)
		})
		if err != nil {
			return err
		}
	}
	return s.change(ctx, what, dropWatchSQL)
}

func alterTable(ctx context.Context, tx pgx.Tx, format, table string) error {
	if err := interruptAutovacuum(ctx, tx, table); err != nil {
		return err
	}
	_, err := tx.Exec(ctx, fmt.Sprintf(format, table))
	return err
}

// CounterWatch implements [store.CounterWatcher].
func (s *Store) CounterWatch(ctx context.Context) (state string, err error) {
	err = s.smallRead(ctx, "check the list of changed counters", func(ctx context.Context) error {
		return s.pool.QueryRow(ctx, watchSQL).Scan(&state)
	})
	return state, err
}

// ChangedCounters implements [store.CounterWatcher].
func (s *Store) ChangedCounters(ctx context.Context, after store.CounterChange, limit int) ([]store.CounterChange, error) {
	columns := func(c *store.CounterChange) []any { return append(keyColumns(&c.Key), &c.Shard, &c.Stamp) }
	return list(ctx, s, "read the changed counters", columns, changedCountersSQL,
		int16(after.Counter), int16(after.Item.Type), int64(after.Item.ID), after.Shard, limit)
}

// MarkCounters implements [store.CounterWatcher].
func (s *Store) MarkCounters(ctx context.Context, keys []store.Key) error {
	return s.change(ctx, "mark counters as changed", markCountersSQL, keyArrays(keys)...)
}

// SettleCounters implements [store.CounterWatcher].
func (s *Store) SettleCounters(ctx context.Context, changes []store.CounterChange) error {
	keys := make([]store.Key, len(changes))
	shards := make([]int16, len(changes))
	stamps := make([]int64, len(changes))
	for i, c := range changes {
		keys[i], shards[i], stamps[i] = c.Key, c.Shard, c.Stamp
	}
	return s.change(ctx, "remove compared counters from the list", settleCountersSQL, append(keyArrays(keys), shards, stamps)...)
}

// keyArrays returns the counters, item types and item ids of keys as three query arguments.
func keyArrays(keys []store.Key) []any {
	counters := make([]int16, len(keys))
	types := make([]int16, len(keys))
	items := make([]int64, len(keys))
	for i, k := range keys {
		counters[i], types[i], items[i] = int16(k.Counter), int16(k.Item.Type), int64(k.Item.ID)
	}
	return []any{counters, types, items}
}
