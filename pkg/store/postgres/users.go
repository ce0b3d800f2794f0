package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	eraseLockSQL = "select pg_advisory_xact_lock(hashtextextended('likectl erase', 0))"

	// begunSQL reads each user's erasure record, if any, and whether the user is the target of an unfinished merge.
	begunSQL = `
select u.id, e.user_hash is not null, coalesce(e.merged, false), coalesce(e.into_id, 0),
	exists (select from erasures r where r.finished_at is null and r.into_id = u.id)
from unnest($1::bigint[], $2::uuid[]) with ordinality as u(id, hash, n)
left join erasures e on e.user_hash = u.hash
order by n`

	// beginEraseSQL inserts erasure records. For AnnounceMerge ($4), it sets begun_at to -infinity. That value still
	// lets the user's edges be written, so that records already in the log are applied; see insertSQL.
	beginEraseSQL = `
insert into erasures as e (user_hash, begun_at, user_id, into_id, merged)
select hash, case when $4::bool then '-infinity' else clock_timestamp() end, id, nullif($3::bigint, 0), $3::bigint <> 0
from (select distinct id, hash from unnest($1::bigint[], $2::uuid[]) as u(id, hash)) u
on conflict (user_hash) do update set begun_at = excluded.begun_at where e.begun_at = '-infinity'`

	erasureSQL = `
select nullif(begun_at, '-infinity'), finished_at, merged, edges, tombstones, relations, coalesce(into_id, 0) from erasures where user_hash = $1::uuid`

	unfinishedSQL = `
select user_id from erasures where finished_at is null order by begun_at, user_hash limit $1::bigint`

	remainsSQL = "select count(*) filter (where liked), count(*) filter (where not liked), %s from edges where user_id = $1::bigint"
)

// HashUser implements [store.Users].
func (s *Store) HashUser(user likes.UserID) store.UserHash { return s.hash(user) }

// BeginErase implements [store.Users]. Calls are serialized, so that a merge's target cannot be erased concurrently.
func (s *Store) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	if err := store.CheckErase(users, into); err != nil {
		return err
	}
	if len(users) == 0 {
		return nil
	}
	what := fmt.Sprintf("begin to erase %d users", len(users))
	if err := s.transact(ctx, what, func(tx pgx.Tx) error { return s.beginErase(ctx, tx, users, into, false) }); err != nil {
		return err
	}
	return s.waitForWriters(ctx)
}

// AnnounceMerge implements [store.Merges].
func (s *Store) AnnounceMerge(ctx context.Context, user, into likes.UserID) error {
	users := []likes.UserID{user}
	if err := store.CheckErase(users, into); err != nil {
		return err
	}
	return s.transact(ctx, "announce a merge", func(tx pgx.Tx) error { return s.beginErase(ctx, tx, users, into, true) })
}

func (s *Store) beginErase(ctx context.Context, tx pgx.Tx, users []likes.UserID, into likes.UserID, announced bool) error {
	if _, err := tx.Exec(ctx, eraseLockSQL); err != nil {
		return fmt.Errorf("wait for others: %w", err)
	}
	if into != 0 {
		_, gone, err := s.erasure(ctx, tx, into, "")
		if err != nil {
			return err
		}
		if gone {
			return &refusedError{store.ErrGone(into)}
		}
	}

	// Refuse the whole call if one of the users has a conflicting erasure or receives a merge.
	hashes := make([][16]byte, len(users))
	for i, user := range users {
		hashes[i] = s.HashUser(user)
	}
	rows, err := tx.Query(ctx, begunSQL, users, hashes)
	if err != nil {
		return err
	}
	already, err := pgx.CollectRows(rows, pgx.RowToStructByPos[begunRow])
	if err != nil {
		return err
	}
	for _, a := range already {
		switch {
		case a.There:
			if err := store.CheckBegun(a.User, store.Erasure{Merged: a.Merged}, a.Into, into); err != nil {
				return &refusedError{err}
			}
		case a.Receives:
			return &refusedError{store.ErrReceives(a.User)}
		}
	}

	_, err = tx.Exec(ctx, beginEraseSQL, users, hashes, into, announced)
	return err
}

// begunRow is a row of begunSQL.
type begunRow struct {
	User          likes.UserID
	There, Merged bool
	Into          likes.UserID
	Receives      bool
}

// refusedError wraps the error for an invalid request. Store.transact rolls back and returns the wrapped error
// unchanged.
type refusedError struct{ err error }

func (e *refusedError) Error() string { return e.err.Error() }
func (e *refusedError) Unwrap() error { return e.err }

// querier is a pool or a transaction.
type querier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// erasure reads a user's erasure record, and optionally locks it.
func (s *Store) erasure(ctx context.Context, db querier, user likes.UserID, lock string) (e store.Erasure, there bool, err error) {
	e.User = s.HashUser(user)
	var begun, finished *time.Time
	err = db.QueryRow(ctx, erasureSQL+lock, [16]byte(e.User)).
		Scan(&begun, &finished, &e.Merged, &e.Edges, &e.Tombstones, &e.Relations, &e.Into)
	if none, err := noRow(err); none || err != nil {
		return store.Erasure{}, false, err
	}
	if begun != nil {
		e.Begun = begun.UTC()
	}
	if finished != nil {
		e.Finished = finished.UTC()
	}
	return e, true, nil
}

// Erasure implements [store.Users].
func (s *Store) Erasure(ctx context.Context, user likes.UserID) (e store.Erasure, there bool, err error) {
	err = s.smallRead(ctx, "read an erasure", func(ctx context.Context) (err error) {
		e, there, err = s.erasure(ctx, &s.pool, user, "")
		return err
	})
	return e, there, err
}

// Unfinished implements [store.Users], oldest first.
func (s *Store) Unfinished(ctx context.Context, limit int) (users []likes.UserID, err error) {
	if err := store.CheckStep(limit); err != nil {
		return nil, err
	}
	err = s.smallRead(ctx, "read unfinished erasures", func(ctx context.Context) error {
		return s.pool.collect(ctx, func(rows pgx.Rows) (err error) {
			users, err = pgx.CollectRows(rows, pgx.RowTo[likes.UserID])
			return err
		}, unfinishedSQL, limit)
	})
	return users, err
}

// Remains implements [store.Users].
func (s *Store) Remains(ctx context.Context, user likes.UserID) (rest store.Remains, err error) {
	err = s.withLongTx(ctx, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		rest, err = remains(ctx, tx, user)
		return err
	})
	if err != nil {
		return store.Remains{}, s.readErr("count a user's rows", err)
	}
	return rest, nil
}

func remains(ctx context.Context, db querier, user likes.UserID) (rest store.Remains, err error) {
	err = db.QueryRow(ctx, fmt.Sprintf(remainsSQL, tables.CountRelations("$1::bigint")), user).Scan(&rest.Edges, &rest.Tombstones, &rest.Relations)
	return rest, err
}
