package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/store"
)

var (
	_ store.JobLocks = (*Store)(nil)
	_ store.Sampler  = (*Store)(nil)
)

// jobLockSQL takes a job lock, unless the lock was taken within the interval $2. Only one of several concurrent callers
// gets a row. The others wait for that caller's commit, see its new timestamp, and update nothing.
const jobLockSQL = `
insert into likectl_turns as t (name, taken_at) values ($1, clock_timestamp())
on conflict (name) do update set taken_at = excluded.taken_at where t.taken_at <= excluded.taken_at - $2::interval
returning true`

// LockRound implements [store.JobLocks] by the server's clock.
func (s *Store) LockRound(ctx context.Context, name string, every time.Duration) (taken bool, err error) {
	err = s.transact(ctx, "take a job lock", func(tx pgx.Tx) error {
		none, err := noRow(tx.QueryRow(ctx, jobLockSQL, name, every).Scan(&taken))
		taken = taken && !none
		return err
	})
	return taken, err
}

// sampleSQL samples enough pages to yield about $1 rows, according to the planner's statistics. A table without
// statistics is small or new, so the query simply reads its first $1 rows.
const sampleSQL = `
select counter, item_type, item_id from counters
tablesample system (least(100, coalesce((select 110.0 * $1::int / nullif(greatest(reltuples, 0), 0) from pg_class where oid = 'counters'::regclass), 100)))
where counter = any($2::smallint[]) limit $1::int`

// Sample implements [store.Sampler] by sampling table pages.
func (s *Store) Sample(ctx context.Context, n int) (keys []store.Key, err error) {
	err = s.smallRead(ctx, "pick counters", func(ctx context.Context) error {
		keys = keys[:0]
		return s.pool.collect(ctx, func(rows pgx.Rows) error {
			var k store.Key
			_, err := pgx.ForEachRow(rows, []any{&k.Counter, &k.Item.Type, &k.Item.ID}, func() error {
				keys = append(keys, k)
				return nil
			})
			return err
		}, sampleSQL, n, setCounters())
	})
	return keys, err
}
