package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
)

const latestSQL = `
select user_id, liked_at from edges
where counter = $1::smallint and item_type = $2::smallint and item_id = $3::bigint and liked and (liked_at, user_id) < ($4::timestamptz, $5::bigint)
order by liked_at desc, user_id desc limit $6::bigint`

// IndexByTime creates the index that LatestLikers needs, without blocking writes, and reports whether it was
// missing. It replaces any invalid index left by an interrupted call.
func IndexByTime(ctx context.Context, dsn string) (made bool, err error) {
	err = withSchema(ctx, dsn, func(on session) error {
		made, err = edgesByTime.build(ctx, on)
		return err
	})
	return made, err
}

// IndexedByTime reports whether [IndexByTime] has been completed.
func (s *Store) IndexedByTime(ctx context.Context) (indexed bool, err error) {
	err = s.smallRead(ctx, "look for the index of likers by time", func(ctx context.Context) error {
		return s.pool.QueryRow(ctx, indexedSQL(edgesByTime)).Scan(&indexed)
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
