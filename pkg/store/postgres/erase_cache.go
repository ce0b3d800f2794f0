package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	// markSkippedSQL lists the writes that a window skips because their users are erased. They are in the cache, and
	// the erasure finds no edges for them.
	markSkippedSQL = `,
skipped as (
	insert into cache_dirty (counters, types, items, users)
	select array_agg(c), array_agg(t), array_agg(i), array_agg(u) from (select unnest($1), unnest($2), unnest($3), unnest($4)) as w(c, t, i, u)
	where exists (select from gone) and u in (select user_id from gone) having count(*) > 0)`

	dirtyOfUserSQL = `
select d.id, k.c, k.t, k.i from (select * from cache_dirty where $1::bigint = any(users) order by id limit 20) d,
	unnest(d.counters, d.types, d.items, d.users) as k(c, t, i, u) where k.u = $1`
)

// WalkUser visits all edges of a user, unliked ones included.
func (s *Store) WalkUser(ctx context.Context, user likes.UserID, visit func([]likes.Edge) error) (visited error) {
	var page []likes.Edge
	err := s.withLongTx(ctx, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, "select counter, item_type, item_id from edges where user_id = $1::bigint", user)
		if err != nil {
			return err
		}
		e := likes.Edge{User: user}
		_, err = pgx.ForEachRow(rows, []any{&e.Counter, &e.Item.Type, &e.Item.ID}, func() error {
			if page = append(page, e); len(page) == tables.Page {
				visited, page = visit(page), nil
			}
			return visited
		})
		return err
	})
	if visited != nil {
		return visited
	} else if err != nil {
		return s.readErr("read a user's edges", err)
	}
	return visit(page)
}

// MarkDirty inserts a dirty row.
func (s *Store) MarkDirty(ctx context.Context, keys []store.CacheKey) error {
	n := len(keys)
	counters, types, items, users := make([]int64, n), make([]int64, n), make([]int64, n), make([]int64, n)
	for i, k := range keys {
		counters[i], types[i], items[i], users[i] = int64(k.Counter), int64(k.Item.Type), int64(k.Item.ID), int64(k.User)
	}
	return s.transact(ctx, "insert a dirty row", func(tx pgx.Tx) error {
		const insert = "insert into cache_dirty (counters, types, items, users) values ($1::smallint[], $2::smallint[], $3::bigint[], $4::bigint[])"
		_, err := tx.Exec(ctx, insert, counters, types, items, users)
		return err
	})
}

// EraseDirty passes the user's edges in the dirty rows to evict, and then replaces them by their counts.
func (s *Store) EraseDirty(ctx context.Context, user likes.UserID, evict func([]likes.Edge) error) error {
	type listed struct {
		row  int64
		edge likes.Edge
	}
	for {
		found, err := list(ctx, s, "read a user's dirty rows", func(l *listed) []any {
			l.edge.User = user
			return []any{&l.row, &l.edge.Counter, &l.edge.Item.Type, &l.edge.Item.ID}
		}, dirtyOfUserSQL, user)
		if err != nil || len(found) == 0 {
			return err
		}
		if err := evict(tables.Map(found, func(l listed) likes.Edge { return l.edge })); err != nil {
			return err
		}
		err = s.transact(ctx, "erase a user in the dirty rows", func(tx pgx.Tx) error {
			const update = "update cache_dirty set users = array_replace(users, $1::bigint, 0::bigint) where id = any($2::bigint[])"
			_, err := tx.Exec(ctx, update, user, slices.Compact(tables.Map(found, func(l listed) int64 { return l.row })))
			return err
		})
		if err != nil {
			return err
		}
	}
}
