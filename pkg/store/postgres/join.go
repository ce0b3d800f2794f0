package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// joinBatch is the number of users that reopenErasures checks for erasure in one query.
const joinBatch = 5000

const (
	takeKeySQL = `
update likectl_meta set user_hash_key = $1::uuid
where user_hash_key <> $1::uuid and not exists (select from erasures)`

	// usersSQL lists the distinct users that have edges, using a loose index scan.
	usersSQL = `
with recursive u as (
	(select user_id from edges where user_id > $1::bigint order by user_id limit 1)
	union all
	select (select e.user_id from edges e where e.user_id > u.user_id order by e.user_id limit 1) from u where u.user_id is not null)
select user_id from u where user_id is not null limit $2::bigint`

	finishedSQL = `
select u.id, u.hash, e.begun_at from unnest($1::bigint[], $2::uuid[]) as u(id, hash)
join erasures e on e.user_hash = u.hash where e.finished_at is not null and not e.merged`

	reopenErasureSQL = `
insert into erasures (user_hash, begun_at, user_id, merged) values ($1::uuid, $2::timestamptz, $3::bigint, false) on conflict (user_hash) do nothing`
)

// errOtherKey means that a database has already erased users under a different hash key.
var errOtherKey = errors.New("it has erased users under a key of its own, so it cannot have that of the others: " +
	"whom either has erased could be liked for again; take a database that is empty")

// Join adds the database at dsn to a service. The argument first is the DSN of the service's first database. Join
// copies the user hash key and missing erasure records from there, so that erased users are rejected everywhere. It
// returns the number of records copied.
//
// Both databases must have the schema, and the new one must not be used before Join has copied the hash key.
//
// Join is idempotent, and can also repair a database that was restored from a backup. It then copies the lost erasure
// records again. If an erased user's rows have reappeared, it reopens that erasure ([Store.Unfinished]).
func Join(ctx context.Context, first, dsn string) (copied int64, err error) {
	from, err := connectTo(ctx, first)
	if err != nil {
		return 0, fmt.Errorf("join databases: %w", err)
	}
	defer func() { _ = from.Close(context.WithoutCancel(ctx)) }()
	to, err := connectTo(ctx, dsn)
	if err != nil {
		return 0, fmt.Errorf("join databases: %w", err)
	}
	defer func() { _ = to.Close(context.WithoutCancel(ctx)) }()
	key, err := takeKey(ctx, from, to)
	if err != nil {
		return 0, fmt.Errorf("join %s to %s: %w", place(to.Config()), place(from.Config()), err)
	}
	back, err := reopenErasures(ctx, from, to, key)
	for _, t := range tables.All() {
		if err == nil && t.Home == tables.Everywhere {
			err = copyMissing(ctx, from, to, t, &copied)
		}
	}
	if copied += back; err != nil {
		return copied, fmt.Errorf("copy erasures from %s to %s, %d so far: %w", place(from.Config()), place(to.Config()), copied, err)
	}
	return copied, nil
}

// takeKey copies the first database's hash key to the second, provided that the second has no erasures.
func takeKey(ctx context.Context, from, to session) (key store.UserHashKey, err error) {
	if err := from.QueryRow(ctx, "select user_hash_key from likectl_meta").Scan((*[16]byte)(&key)); err != nil {
		return key, err
	}
	return key, pgx.BeginFunc(ctx, to, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, eraseLockSQL); err != nil { // block concurrent erasures
			return err
		}
		if _, err := tx.Exec(ctx, takeKeySQL, [16]byte(key)); err != nil {
			return err
		}
		var has store.UserHashKey
		if err := tx.QueryRow(ctx, "select user_hash_key from likectl_meta").Scan((*[16]byte)(&has)); err != nil {
			return err
		}
		if has != key {
			return errOtherKey
		}
		return nil
	})
}

// reopenErasures finds users who are erased in the source database but still have edges in the target, and reopens their
// erasures in the target. A copy of the source's record would say that the erasure is finished, so the edges would
// never be deleted.
func reopenErasures(ctx context.Context, from, to session, key store.UserHashKey) (begun int64, err error) {
	var all, there int64
	const count = "select count(*) from erasures"
	if err := errors.Join(from.QueryRow(ctx, count).Scan(&all), to.QueryRow(ctx, count).Scan(&there)); err != nil || there >= all {
		return 0, err
	}
	for after := int64(0); ; {
		rows, err := to.Query(ctx, usersSQL, after, joinBatch)
		if err != nil {
			return begun, err
		}
		users, err := pgx.CollectRows(rows, pgx.RowTo[int64])
		if err != nil || len(users) == 0 {
			return begun, err
		}
		after = users[len(users)-1]
		hashes := make([][16]byte, len(users))
		for i, u := range users {
			hashes[i] = key.Hash(likes.UserID(u))
		}
		if rows, err = from.Query(ctx, finishedSQL, users, hashes); err != nil {
			return begun, err
		}
		erased, err := pgx.CollectRows(rows, pgx.RowToStructByPos[erasedRow])
		if err != nil {
			return begun, err
		}
		for _, e := range erased {
			tag, err := to.Exec(ctx, reopenErasureSQL, e.Hash, e.Begun, e.User)
			if err != nil {
				return begun, err
			}
			begun += tag.RowsAffected()
		}
	}
}

// erasedRow is a row of finishedSQL.
type erasedRow struct {
	User  int64
	Hash  [16]byte
	Begun time.Time
}

// copyMissing copies the rows of t that the target database lacks, and adds their number to *copied.
func copyMissing(ctx context.Context, from, to session, t *tables.Table, copied *int64) error {
	source := tableReader{func(ctx context.Context, _ string, f func(pgx.Tx) error) error { return pgx.BeginFunc(ctx, from, f) }}
	return tables.Walk(ctx, source, t, func(rows []tables.Row) error {
		return pgx.BeginFunc(ctx, to, func(tx pgx.Tx) error {
			n, err := insertRows(ctx, tx, t, tables.Map(rows, t.Replica), "nothing")
			*copied += n
			return err
		})
	})
}
