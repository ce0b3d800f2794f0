package postgres

import (
	"context"
	"fmt"
	"math"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// A step of an erasure locks edges and then counters, each in key order, as a batch of writes does. No other
// transaction competes for the user's own edges: earlier writers have finished, and concurrent steps wait for the lock
// on the erasure record.
const (
	// takeSQL starts at the item $3, $4; see eraseCursor.
	takeSQL = `
with v as materialized (
	(select counter, item_type, item_id from edges where user_id = $1::bigint and item_type = $3::smallint and item_id <= $4::bigint
		order by item_id desc limit $2::bigint)
	union all
	(select counter, item_type, item_id from edges where user_id = $1 and item_type > $3 order by item_type, item_id desc limit $2)
	limit $2),
gone as (
	delete from edges e using (select * from v order by counter, item_type, item_id) v
	where e.counter = v.counter and e.item_type = v.item_type and e.item_id = v.item_id and e.user_id = $1
	returning e.counter, e.item_type, e.item_id, e.clock, e.liked_at, e.liked),`

	lowerSQL = `
c as (
	insert into counters as c (counter, item_type, item_id, count, version)
	select counter, item_type, item_id, n, 1 from d where n <> 0
	on conflict (counter, item_type, item_id) do update set count = c.count + excluded.count, version = c.version + 1)`

	// takenSQL counts the deleted likes and tombstones of this database's slots, and then all deleted edges. The
	// others are copies from a slot move, which the slot's owner counts. It also returns the last item.
	takenSQL = `
select count(*) filter (where owned and liked), count(*) filter (where owned and not liked), count(*),
	coalesce((select max(item_type) from v), 0), coalesce((select item_id from v order by item_type desc, item_id limit 1), 0)
from (select g.liked, m.home is null or get_byte(m.home, likectl_slot(g.item_type, g.item_id)) = m.cluster as owned
	from gone g left join likectl_slots m on m.id) taken`

	eraseSQL = takeSQL + `
d as materialized (
	select counter, item_type, item_id, -1 as n from gone where liked order by 1, 2, 3),` + lowerSQL

	// unionSQL implements store.Union for the rows e and excluded; $6 lists the counters of exclusive groups. It picks the
	// row whose time is kept, and raises the clock unless that row is also the newer one.
	unionSQL = `
		select greatest(e.clock, excluded.clock) + 4096 * (not r.newer)::int, case when k.vote and not r.newer then t.cast_at else r.liked_at end
		from (select e.counter = any($6::smallint[]) as vote,
			excluded.clock > e.clock or (excluded.clock = e.clock and not excluded.liked) as moved_is_newer) k,
		lateral (values (e.liked, e.clock, e.liked_at, not k.moved_is_newer),
			(excluded.liked, excluded.clock, excluded.liked_at, k.moved_is_newer)) r(liked, clock, liked_at, newer),
		lateral (select least(r.liked_at, timestamptz '2020-01-01Z' + (r.clock >> 12) * interval '1 microsecond') as cast_at,
			r.liked_at > '2020-01-01 00:00:00Z' and r.liked_at < '2020-01-01 00:00:01Z' as undated) t
		where r.liked or r.newer
		order by r.liked desc, t.undated, case when k.vote then t.cast_at end desc, case when not k.vote then r.liked_at end, r.newer desc
		limit 1`

	// mergeSQL moves edges from user $1 to user $5. If both
	// users liked an item, the item's count drops by one. The value '02' makes the change feed report likes.ByMerge
	// as the cause.
	mergeSQL = takeSQL + `
up as (
	insert into edges as e (counter, item_type, item_id, user_id, clock, liked_at, liked, was)
	select counter, item_type, item_id, $5::bigint, clock, liked_at, liked, false
	from (select * from gone order by counter, item_type, item_id) g
	where (select set_config('likectl.causes', '02', true)) is not null
	on conflict (counter, item_type, item_id, user_id) do update set was = e.liked, liked = e.liked or excluded.liked,
		(clock, liked_at) = (` + unionSQL + `)
	returning counter, item_type, item_id, liked, was),
d as materialized (
	select counter, item_type, item_id, sum(n) as n
	from (select counter, item_type, item_id, liked::int - was::int as n from up
		union all select counter, item_type, item_id, -(liked::int) from gone) steps
	group by 1, 2, 3 order by 1, 2, 3),` + lowerSQL

	addToErasureSQL = `
update erasures set edges = edges + $2, tombstones = tombstones + $3, relations = relations + $4 where user_hash = $1::uuid`

	// finishLock is the key of the advisory lock that keeps an erasure from finishing while copied rows are written.
	finishLock = "hashtextextended('likectl finish erasure', 0)"

	recordMergeSQL = "insert into user_merges values ($1::uuid, $2::bigint) on conflict do nothing"

	finishErasureSQL = `
update erasures set finished_at = clock_timestamp(), user_id = null, into_id = null where user_hash = $1::uuid`
)

// takeRelation deletes up to limit of the user's rows in relation r, and returns how many. If the argument into is
// nonzero, it moves the rows to that user instead.
func takeRelation(ctx context.Context, tx pgx.Tx, r tables.Relation, user, into likes.UserID, limit int64) (int64, error) {
	t := r.Table
	some := fmt.Sprintf("(select %s from %s where %s limit $2::bigint) k where %s", tables.Names("", t.KeyColumns()), t.Name, r.Match("$1::bigint"), sameKey(t))
	if r.Index >= t.Keys {
		tag, err := tx.Exec(ctx, fmt.Sprintf("update %s t set %s = $3::bigint from %s and t.%[2]s = $1", t.Name, r.Name, some), user, limit, into)
		return tag.RowsAffected(), err
	}
	rows, err := queryRows(ctx, tx, fmt.Sprintf("delete from %s t using %s returning %s", t.Name, some, tables.Names("t.", t.Columns)), user, limit)
	if err == nil {
		_, err = insertRows(ctx, tx, t, r.Give(rows, int64(into)), "nothing")
	}
	return int64(len(rows)), err
}

// StepErase implements [store.Users] with one transaction. When the user has no rows left, it waits for any writes
// that began before the erasure, since they could add rows. It then finishes the erasure in a second transaction.
// StepErase cannot rely on the same wait in BeginErase, because that call may have been interrupted by a crash.
func (s *Store) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	if err := store.CheckStep(limit); err != nil {
		return store.Erasure{}, err
	}
	e, empty, err := s.stepErase(ctx, user, limit, false)
	if err != nil || !empty {
		return e, err
	}
	if err := s.waitForWriters(ctx); err != nil {
		return store.Erasure{}, err
	}
	e, _, err = s.stepErase(ctx, user, limit, true)
	return e, err
}

// stepErase runs one step of an erasure. The result empty is true if the erasure was still open and the user now has
// no rows. The caller sets settled once all writes that began before the erasure have ended. Only then does stepErase
// mark an empty erasure as finished.
func (s *Store) stepErase(ctx context.Context, user likes.UserID, limit int, settled bool) (e store.Erasure, empty bool, err error) {
	err = s.transact(ctx, "erase a user's likes", func(tx pgx.Tx) (err error) {
		empty = false
		if settled {
			if _, err := tx.Exec(ctx, "select pg_advisory_xact_lock("+finishLock+")"); err != nil {
				return err
			}
		}
		var begun bool
		e, begun, err = s.erasure(ctx, tx, user, " for update")
		if err != nil {
			return err
		}
		if !begun || e.Begun.IsZero() {
			return &refusedError{store.ErrNotBegun(user)}
		}
		if !e.Finished.IsZero() {
			return nil
		}
		done, err := s.take(ctx, tx, user, e.Into, limit)
		if err != nil {
			return err
		}
		e.Edges += done.Edges
		e.Tombstones += done.Tombstones
		e.Relations += done.Relations
		hash := [16]byte(e.User)
		if done.Any() {
			if _, err := tx.Exec(ctx, addToErasureSQL, hash, done.Edges, done.Tombstones, done.Relations); err != nil {
				return err
			}
		}
		if done.Edges+done.Tombstones+done.Relations >= int64(limit) {
			return nil
		}
		// The step found fewer rows than the limit. With concurrent changes, that does not prove that no rows remain.
		rest, err := remains(ctx, tx, user)
		empty = !rest.Any()
		if err != nil || !empty || !settled {
			return err
		}
		if e.Into != 0 && !s.divided.Load() { // only the first database has the records
			if _, err := tx.Exec(ctx, recordMergeSQL, hash, e.Into); err != nil {
				return err
			}
		}
		if _, err := tx.Exec(ctx, finishErasureSQL, hash); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, eraseNameSQL, user, int64(ids.FirstItem)); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, saveErasureTimeSQL); err != nil {
			return err
		}
		e, _, err = s.erasure(ctx, tx, user, "")
		return err
	})
	if err != nil {
		return store.Erasure{}, false, err
	}
	return e, empty, nil
}

// eraseCursor is the item at which a user's last step ended. Without it, each step would scan the dead index entries of
// all earlier ones. It is only a hint: a short step drops it, and the next one finds any edges that it skipped.
type eraseCursor likes.Item

// take deletes up to limit of the user's rows, edges first. If the argument into is nonzero, it moves the rows to that
// user instead.
func (s *Store) take(ctx context.Context, tx pgx.Tx, user, into likes.UserID, limit int) (done store.Remains, err error) {
	last, _ := s.erasing.LoadAndDelete(user)
	at, ok := last.(eraseCursor)
	if !ok {
		at = eraseCursor{Type: math.MinInt16, ID: math.MaxInt64}
	}

	query, mark := eraseSQL, markErasedSQL
	args := []any{user, limit, int16(at.Type), int64(at.ID)}
	if into != 0 {
		query, mark = mergeSQL, markMergedSQL
		args = append(args, into, columnOf(store.Votes(ctx), func(c likes.Counter) int16 { return int16(c) }))
	}
	if s.cached {
		query += mark
	}

	var deleted int64
	if err := tx.QueryRow(ctx, query+takenSQL, args...).Scan(&done.Edges, &done.Tombstones, &deleted, (*int16)(&at.Type), (*int64)(&at.ID)); err != nil {
		return done, err
	}
	left := int64(limit) - deleted
	if left == 0 {
		s.erasing.Store(user, at)
	}

	// Spend the rest of the limit on the user's relations.
	for _, r := range tables.Relations() {
		if left == 0 {
			break
		}
		if !r.Reported() { // the trigger likectl_forget_target takes them
			continue
		}
		n, err := takeRelation(ctx, tx, r, user, into, left)
		if err != nil {
			return done, err
		}
		done.Relations += n
		left -= n
	}
	return done, nil
}
