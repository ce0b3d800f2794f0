package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
)

var _ visibility.Lister = (*Store)(nil)

// In this query, level 1 means public and state 1 means live.
const restrictedSQL = `
with users as materialized (select blocker_id as id from blocks union select blocked_id from blocks union select unnest($2::bigint[]))
select case when level = 1 and state = 1 and not hide_counts then 'locked' else 'item' end, item_type, item_id from items
where (` + itemIsRestricted + `) and (select $3::bool or likectl_holds(null, null, false))
union all select distinct 'item', item_type, item_id from item_blocks
union all select distinct 'barred', 0::smallint, blocked_id from item_blocks
union all select 'user', 0::smallint, id from users
union all select 'owned', item_type, item_id from users join items on owner_id = id and owner_id > 0
limit $1::bigint`

const blockingSQL = `
select 'user', 0::smallint, id from (select blocker_id as id from blocks union select blocked_id from blocks) users
union all select distinct 'item', item_type, item_id from item_blocks
union all select distinct 'barred', 0::smallint, blocked_id from item_blocks
limit $1::bigint`

// Blocking lists what blocks restrict, without a scan of the items; see [visibility.Config].
func (s *Store) Blocking(ctx context.Context, limit int) (*visibility.Restricted, error) {
	return s.listRestricted(ctx, limit, blockingSQL, limit+1)
}

// Restricted implements [visibility.Lister] with one statement.
func (s *Store) Restricted(ctx context.Context, limit int) (list *visibility.Restricted, err error) {
	return s.restricted(ctx, nil, false, limit)
}

// RestrictedPart is like Restricted, for a database that holds only some of the items. The blocks may be in another
// database, so the caller passes the users who block or are blocked there.
func (s *Store) RestrictedPart(ctx context.Context, users []likes.UserID, limit int) (*visibility.Restricted, error) {
	return s.restricted(ctx, users, true, limit)
}

func (s *Store) restricted(ctx context.Context, users []likes.UserID, part bool, limit int) (*visibility.Restricted, error) {
	keys := columnOf(users, func(u likes.UserID) int64 { return int64(u) })
	return s.listRestricted(ctx, limit, restrictedSQL, limit+1, keys, part)
}

func (s *Store) listRestricted(ctx context.Context, limit int, sql string, args ...any) (list *visibility.Restricted, err error) {
	err = s.smallRead(ctx, "list what is restricted", func(ctx context.Context) error {
		return s.pool.collect(ctx, func(rows pgx.Rows) error {
			list = &visibility.Restricted{Barred: []likes.UserID{}}
			var kind string
			var item likes.Item
			tag, err := pgx.ForEachRow(rows, []any{&kind, &item.Type, &item.ID}, func() error {
				switch kind {
				case "item":
					list.Items = append(list.Items, item)
				case "locked":
					list.Items = append(list.Items, item)
					list.Locked = append(list.Locked, item)
				case "barred":
					list.Barred = append(list.Barred, likes.UserID(item.ID))
				case "owned":
					list.Owned = append(list.Owned, item)
				default:
					list.Users = append(list.Users, likes.UserID(item.ID))
				}
				return nil
			})
			if err != nil || tag.RowsAffected() > int64(limit) {
				list = nil
			}
			return err
		}, sql, args...)
	})
	return list, err
}
