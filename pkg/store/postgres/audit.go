package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
)

// auditTimeout limits one audit step or repair. It exceeds the usual timeout, because counting a million edges in one
// snapshot takes about a second.
const auditTimeout = 10 * time.Minute

const (
	// walkSQL lists the keys to audit. It starts after the key in $1 to $3, and returns at most $4 keys. $5 lists the
	// counters that have edges, such as likes and saves, so the rows of tallies are never read.
	//
	// The query is a loose index scan. Each step looks up the next key in the edges table, and the next key of each
	// listed counter in the counters table. It keeps the lowest of these keys. Each lookup descends an index once,
	// however many edges an item has. In the counters table, the counter column is compared on its own. If it were
	// part of the row comparison, Postgres would scan from that counter's first row.
	walkSQL = `
with recursive sets as materialized (
	select id from unnest($5::smallint[]) as possible(id)
	where id = (select counter from counters where counter >= id order by counter limit 1)),
step(counter, item_type, item_id, n) as (
	select $1::smallint, $2::smallint, $3::bigint, 0
	union all
	select x.counter, x.item_type, x.item_id, s.n + 1
	from step s cross join lateral (
		select * from (
			(select c.* from sets cross join lateral (
				select counter, item_type, item_id from counters
				where counter = sets.id and (item_type, item_id) >
					(case when sets.id = s.counter then s.item_type else 0 end, case when sets.id = s.counter then s.item_id else 0 end)
				order by counter, item_type, item_id limit 1) c
			 where sets.id >= s.counter)
			union all
			(select counter, item_type, item_id from edges
			 where (counter, item_type, item_id) > (s.counter, s.item_type, s.item_id)
			 order by counter, item_type, item_id limit 1)) both_tables
		order by counter, item_type, item_id limit 1) x
	where s.n < $4::bigint),
k as (select counter, item_type, item_id from step where n > 0)`

	// keysSQL selects the given keys for an audit. It omits a key that has neither a counter row nor a liked edge,
	// because there is nothing to compare.
	keysSQL = `
with k as (
	select * from unnest($1::smallint[], $2::smallint[], $3::bigint[]) as i(counter, item_type, item_id)
	where exists (select from counters c where c.counter = i.counter and c.item_type = i.item_type and c.item_id = i.item_id)
	or exists (select from edges e where e.counter = i.counter and e.item_type = i.item_type and e.item_id = i.item_id and ` + rowLikedSQL + `))`

	// compareSQL reads the counter and counts its edges in one snapshot.
	compareSQL = `
select k.counter, k.item_type, k.item_id, coalesce(c.count, 0), c.count is null,
	(select count(*) from edges e
	 where e.counter = k.counter and e.item_type = k.item_type and e.item_id = k.item_id and ` + rowLikedSQL + `)
from k left join counters c on c.counter = k.counter and c.item_type = k.item_type and c.item_id = k.item_id
order by 1, 2, 3`

	// repairSQL measures the difference between a counter and its number of edges in one snapshot. It then adds that
	// difference to the counter's current value. Concurrent writers change the counter and the edges equally, so the
	// difference stays valid.
	repairSQL = `
with m as materialized (
	select (select count(*) from edges where counter = $1::smallint and item_type = $2::smallint and item_id = $3::bigint and ` + rowLikedSQL + `) as edges,
		(select count from counters where counter = $1 and item_type = $2 and item_id = $3) as stored),
fix as (
	insert into counters as c (counter, item_type, item_id, count, version)
	select $1, $2, $3, edges - coalesce(stored, 0), 1 from m where edges <> coalesce(stored, 0)
	on conflict (counter, item_type, item_id) do update set count = c.count + excluded.count, version = c.version + 1)`

	measuredSQL = `
select edges, coalesce(stored, 0), stored is null from m`
)

// Audit implements [store.Auditor]. Each call holds a snapshot until it returns, so prefer many small pages to a few large ones.
func (s *Store) Audit(ctx context.Context, after store.Key, limit int) (store.Audit, error) {
	if limit < 1 {
		return store.Audit{}, likes.Errorf(likes.ErrInvalid, "an audit of %d counters, want 1 or more", limit)
	}
	a, err := s.compare(ctx, walkSQL+compareSQL,
		int16(after.Counter), int16(after.Item.Type), int64(after.Item.ID), limit, setCounters())
	if err == nil && a.Checked == limit {
		a.Next = a.Keys[limit-1]
	}
	return a, err
}

// setCounters returns the ids of the counters that have edges, such as likes and saves.
func setCounters() []int16 {
	sets := likes.PossibleSetCounters()
	numbers := make([]int16, len(sets))
	for i, c := range sets {
		numbers[i] = int16(c)
	}
	return numbers
}

// AuditItem implements [store.Auditor].
func (s *Store) AuditItem(ctx context.Context, keys []store.Key) (store.Audit, error) {
	if err := store.CheckAudit(keys...); err != nil {
		return store.Audit{}, err
	}
	if len(keys) == 0 {
		return store.Audit{}, nil
	}
	counters, types, items := make([]int16, len(keys)), make([]int16, len(keys)), make([]int64, len(keys))
	for i, k := range keys {
		counters[i], types[i], items[i] = int16(k.Counter), int16(k.Item.Type), int64(k.Item.ID)
	}
	return s.compare(ctx, keysSQL+compareSQL, counters, types, items)
}

// compare runs an audit query and collects the keys that it checked and the drifts that it found.
func (s *Store) compare(ctx context.Context, query string, args ...any) (a store.Audit, err error) {
	err = s.withLongTx(ctx, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, query, args...)
		if err != nil {
			return err
		}
		var d store.Drift
		_, err = pgx.ForEachRow(rows, []any{&d.Counter, &d.Item.Type, &d.Item.ID, &d.Stored, &d.Missing, &d.Edges}, func() error {
			a.Checked++
			a.Keys = append(a.Keys, d.Key)
			if d.Stored != d.Edges {
				a.Drifts = append(a.Drifts, d)
			}
			return nil
		})
		return err
	})
	if err != nil {
		return store.Audit{}, s.readErr("audit", err)
	}
	return a, nil
}

// Repair implements [store.Auditor]. It takes an advisory lock on the counter before measuring the drift, so that it
// sees the result of any concurrent repair.
func (s *Store) Repair(ctx context.Context, k store.Key) (store.Drift, error) {
	if err := store.CheckAudit(k); err != nil {
		return store.Drift{}, err
	}
	if err := s.OutdateEdges(ctx); err != nil {
		return store.Drift{}, err
	}
	d := store.Drift{Key: k}
	repair := repairSQL
	if s.cached {
		repair += markRepairedSQL
	}
	err := s.withLongTx(ctx, pgx.TxOptions{}, func(tx pgx.Tx) error {
		name := fmt.Sprintf("likectl repair %d/%d/%d", k.Counter, k.Item.Type, k.Item.ID)
		if _, err := tx.Exec(ctx, "select pg_advisory_xact_lock(hashtextextended($1, 0))", name); err != nil {
			return fmt.Errorf("wait for other repairs: %w", err)
		}
		return tx.QueryRow(ctx, repair+measuredSQL, int16(k.Counter), int16(k.Item.Type), int64(k.Item.ID)).
			Scan(&d.Edges, &d.Stored, &d.Missing)
	})
	if err != nil {
		return store.Drift{}, s.writeErr(fmt.Sprintf("repair the counter of %s item %d:%d", k.Counter, k.Item.Type, k.Item.ID), err)
	}
	return d, outbox.RecordRepair(ctx, s, k)
}

// withLongTx runs f in a transaction that may last as long as auditTimeout. An error before the commit means that
// nothing was applied.
func (s *Store) withLongTx(ctx context.Context, options pgx.TxOptions, f func(pgx.Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, auditTimeout+grace)
	defer cancel()
	if err := s.acquireRead(ctx); err != nil {
		return err
	}
	defer s.releaseRead(ctx)
	return s.withServer(ctx, func(on session) error {
		tx, err := on.BeginTx(ctx, options)
		if err != nil {
			return &unsentError{err}
		}
		defer func() { _ = tx.Rollback(context.WithoutCancel(ctx)) }() // does nothing after a commit
		// A pooler passes no cancel request on, so the statement must end by itself soon after its caller.
		deadline, _ := ctx.Deadline()
		timeout := min(auditTimeout, max(0, time.Until(deadline))+grace)
		if _, err := tx.Exec(ctx, fmt.Sprintf("set local statement_timeout = %d", timeout.Milliseconds())); err != nil {
			return &unsentError{err}
		}
		if err := f(tx); err != nil {
			return &unsentError{err}
		}
		return tx.Commit(ctx)
	})
}

// estimateSQL estimates the number of rows in counters that are not tallies. The counter column has few distinct
// values, so the planner's list of most common values has the frequency of each.
const estimateSQL = `
select (greatest(reltuples, 0) * coalesce((
	select sum(share) from pg_stats, unnest(most_common_vals::text::int[], most_common_freqs) as m(value, share)
	where schemaname = current_schema() and tablename = 'counters' and attname = 'counter' and value = any($1::int[])), 1))::bigint
from pg_class where oid = 'counters'::regclass`

// Estimate implements [store.Auditor] from the planner's statistics.
func (s *Store) Estimate(ctx context.Context) (n int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	err = s.pool.QueryRow(ctx, estimateSQL, setCounters()).Scan(&n)
	if err != nil {
		return 0, s.readErr("estimate the audit", err)
	}
	return n, nil
}
