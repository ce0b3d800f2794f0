package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/store"
)

const (
	// Counters 2 and 3 are views and shares; 192 and up are configured tallies.
	contentsSQL = `
select exists(select from items where ` + itemIsRestricted + `), exists(select from items),
	exists(select from blocks) or exists(select from item_blocks), exists(select from follows), exists(select from erasures),
	exists(select from counters where counter = 2 and count > 0), exists(select from counters where counter = 3 and count > 0),
	exists(select from counters where counter >= 192 and count > 0)`

	// startingTotalsSQL stores imported totals and adjusts the counters. Each total is encoded in the time of an
	// event, as microseconds after $6; see [store.StartingTotal]. Like every other write, the statement locks
	// counters in key order.
	startingTotalsSQL = `
with w as materialized (
	select * from (
		select k.*, (extract(epoch from k.at - greatest(e.at, $6::timestamptz)) * 1000000)::bigint as delta
		from unnest($1::smallint[], $2::smallint[], $3::bigint[], $4::timestamptz[], $5::uuid[]) with ordinality as k(c, t, i, at, event, n)
		left join tally_events e on e.event_id = k.event and e.counter = k.c and e.item_type = k.t and e.item_id = k.i) d
	where delta <> 0 order by c, t, i),
kept as (
	insert into tally_events (event_id, counter, item_type, item_id, at) select event, c, t, i, at from w
	on conflict (event_id, counter, item_type, item_id) do update set at = excluded.at),
added as (
	insert into counters as old (counter, item_type, item_id, count, version) select c, t, i, delta, 1 from w
	on conflict (counter, item_type, item_id) do update set count = old.count + excluded.count, version = old.version + 1)`
	markStartingTotalsSQL = `,
dirty as (
	insert into cache_dirty (counters, types, items, users)
	select array_agg(c), array_agg(t), array_agg(i), array_agg(0::bigint) from w having count(*) > 0)`
	changedTotalsSQL = `
select coalesce(array_agg(n), '{}') from w`
)

var _ store.Transfer = (*Store)(nil)

// Contents implements [store.Transfer].
func (s *Store) Contents(ctx context.Context) (c store.Contents, err error) {
	err = s.withLongTx(ctx, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, contentsSQL).Scan(&c.RestrictedItems, &c.Items, &c.Blocks, &c.Follows, &c.Erasures, &c.Views, &c.Shares, &c.Tallies)
	})
	if err != nil {
		return c, s.readErr("look at what the store holds", err)
	}
	return c, nil
}

// SetStartingTotals implements [store.Transfer] with one transaction.
func (s *Store) SetStartingTotals(ctx context.Context, totals []store.StartingTotal) ([]bool, error) {
	if err := store.CheckStartingTotals(totals); err != nil {
		return nil, err
	}

	n := len(totals)
	counters := make([]int16, n)
	types := make([]int16, n)
	items := make([]int64, n)
	times := make([]time.Time, n)
	events := make([][16]byte, n)
	for i, t := range totals {
		events[i] = t.Event()
		counters[i] = int16(t.Counter)
		types[i] = int16(t.Item.Type)
		items[i] = int64(t.Item.ID)
		times[i] = t.At()
	}

	var positions []int64 // of the changed totals, counting from 1
	err := s.transact(ctx, fmt.Sprintf("set %d starting totals", n), func(tx pgx.Tx) error {
		// Without this lock, two concurrent imports would both add the same difference to a counter.
		if _, err := tx.Exec(ctx, "select pg_advisory_xact_lock(hashtextextended('likectl starting totals', 0))"); err != nil {
			return err
		}
		query := startingTotalsSQL
		if s.cached {
			query += markStartingTotalsSQL
		}
		return tx.QueryRow(ctx, query+changedTotalsSQL, counters, types, items, times, events, store.StartingTotal{}.At()).Scan(&positions)
	})
	if err != nil {
		return nil, err
	}

	changed := make([]bool, n)
	for _, p := range positions {
		changed[p-1] = true
	}
	return changed, nil
}
