package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
)

const (
	// unindexedSQL lists the edge tables or partitions that lack a valid index by time.
	unindexedSQL = `
select n.nspname::text, c.relname::text from pg_class c join pg_namespace n on n.oid = c.relnamespace
where c.relkind = 'r' and (c.oid = to_regclass('edges') or c.oid in (select inhrelid from pg_inherits where inhparent = to_regclass('edges')))
and not exists (select from pg_index i join pg_class x on x.oid = i.indexrelid
	where i.indrelid = c.oid and i.indisvalid and x.relname = c.relname || '_by_time')`

	latestSQL = `
select user_id, liked_at from edges
where counter = $1::smallint and item_type = $2::smallint and item_id = $3::bigint and liked and (liked_at, user_id) < ($4::timestamptz, $5::bigint)
order by liked_at desc, user_id desc limit $6::bigint`
)

type tableName struct{ Schema, Name string }

// IndexByTime creates the index that LatestLikers needs, without blocking writes, and reports whether it was
// missing. It replaces any invalid index left by an interrupted call.
func IndexByTime(ctx context.Context, dsn string) (made bool, err error) {
	err = withSchema(ctx, dsn, func(on session) error {
		rows, err := on.Query(ctx, unindexedSQL)
		if err != nil {
			return err
		}
		missing, err := pgx.CollectRows(rows, pgx.RowToStructByPos[tableName])
		if err != nil {
			return err
		}
		for _, t := range missing {
			for _, sql := range []string{
				"drop index concurrently if exists " + pgx.Identifier{t.Schema, t.Name + "_by_time"}.Sanitize(),
				fmt.Sprintf("create index concurrently %s_by_time on %s (counter, item_type, item_id, liked_at, user_id) where liked",
					t.Name, pgx.Identifier{t.Schema, t.Name}.Sanitize()),
			} {
				// Use the bare connection, because the session would wrap the statement in a transaction.
				if err := on.PgConn().Exec(ctx, sql).Close(); err != nil {
					return fmt.Errorf("index the likers by time; it is safe to run the command again: %w", err)
				}
			}
			made = true
		}
		return nil
	})
	return made, err
}

// IndexedByTime reports whether [IndexByTime] has been completed.
func (s *Store) IndexedByTime(ctx context.Context) (indexed bool, err error) {
	err = s.smallRead(ctx, "look for the index of likers by time", func(ctx context.Context) error {
		return s.pool.QueryRow(ctx, "select not exists ("+unindexedSQL+")").Scan(&indexed)
	})
	return indexed, err
}

// LatestLikers implements listing.ByTime.
func (s *Store) LatestLikers(ctx context.Context, c likes.Counter, item likes.Item, after likes.Member, limit int) (page []likes.Member, err error) {
	err = s.smallRead(ctx, "read the latest likers", func(ctx context.Context) error {
		return s.pool.collect(ctx, func(rows pgx.Rows) (err error) {
			page, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (likes.Member, error) {
				m := likes.Member{Edge: likes.Edge{Counter: c, Item: item}}
				err := row.Scan(&m.Edge.User, &m.LikedAt)
				return m, err
			})
			return err
		}, latestSQL, int16(c), int16(item.Type), int64(item.ID), after.LikedAt, int64(after.Edge.User), limit)
	})
	return page, err
}
