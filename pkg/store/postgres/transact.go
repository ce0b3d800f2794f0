package postgres

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// transact runs f in a transaction, and retries while that is safe.
func (s *Store) transact(ctx context.Context, what string, f func(pgx.Tx) error) error {
	err := withRetries(ctx, retryable, func() error { return s.withLongTx(ctx, pgx.TxOptions{}, f) })
	var refused *refusedError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &refused):
		return refused.err
	default:
		return s.writeErr(what, err)
	}
}

// smallRead runs a small query through the read queue.
func (s *Store) smallRead(ctx context.Context, what string, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	if err := s.acquireRead(ctx); err != nil {
		return s.readErr(what, err)
	}
	defer s.releaseRead(ctx)
	if err := withRetries(ctx, retryable, func() error { return f(ctx) }); err != nil {
		return s.readErr(what, err)
	}
	return nil
}

// noRow returns (true, nil) if err is pgx.ErrNoRows, and otherwise (false, err).
func noRow(err error) (bool, error) {
	if errors.Is(err, pgx.ErrNoRows) {
		return true, nil
	}
	return false, err
}

// writersSQL lists the transactions that are writing to the tables in $2. If $1 is not null, it considers only the
// transactions in $1.
//
// Like CREATE INDEX CONCURRENTLY, it finds writers by their table locks. A writer locks the table before taking its
// snapshot, and keeps the lock until its transaction ends. Any writer that is not listed will therefore see
// everything committed so far. Unlike pg_stat_activity, pg_locks shows every role and lets the query omit readers.
//
// A write to a table partition also locks the parent table. Table names are resolved each time, since partitioning
// replaces the table.
const writersSQL = `
select coalesce(array_agg(distinct virtualtransaction), '{}') from pg_locks
where locktype = 'relation' and database = (select oid from pg_database where datname = current_database())
and relation in (select to_regclass(name) from unnest($2::text[]) as name) and mode = 'RowExclusiveLock' and granted
and ($1::text[] is null or virtualtransaction = any($1::text[]))`

// minPollDelay and maxPollDelay are the shortest and the longest pause between two polls in waitForWriters.
const minPollDelay, maxPollDelay = time.Millisecond, 100 * time.Millisecond

// waitForWriters waits for the transactions that are now writing tables that name users. Every later write then sees
// the erasures committed so far. The wait is limited to the timeout of one statement.
func (s *Store) waitForWriters(ctx context.Context) error {
	const what = "wait for the writes under way"
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	personal := append(tables.Map(tables.Relations(), func(r tables.Relation) string { return r.Table.Name }), tables.Edges.Name, tables.TextIDs.Name)
	var writers []string
	pause := retry.Pause{Base: minPollDelay, Max: maxPollDelay}
	for {
		err := withRetries(ctx, retryable, func() error { return s.pool.QueryRow(ctx, writersSQL, writers, personal).Scan(&writers) })
		if err != nil {
			return s.writersErr(what, len(writers), err)
		}
		if len(writers) == 0 {
			return nil
		}
		if err := retry.Sleep(ctx, pause.Next()); err != nil {
			return s.writersErr(what, len(writers), err)
		}
	}
}

func (s *Store) writersErr(what string, writers int, err error) error {
	return likes.Errorf(likes.ErrUnavailable, "%s in %s: the erasure is recorded, but %d transactions that began to write before have not ended "+
		"(see pg_locks and pg_stat_activity); repeat it: %w", what, s.place, writers, rootCause(err))
}
