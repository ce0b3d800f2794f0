package postgres

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// A user's history is all edges of that user. Rows lie in the order of time, so each of them costs a page of the table. The
// statements in this file read a long history only from the index by user, which has hundreds of edges on a page. They need
// [Store.IndexedByItem].

const (
	shortHistoriesStatement = "likectl_short_histories"
	userItemsStatement      = "likectl_user_items"

	// shortHistoriesSQL is like userSetSQL. A user with more than $2 edges gives one row, with nulls for the edge.
	shortHistoriesSQL = `
select e.*, n, own.long from unnest($1::bigint[], $3::uuid[]) with ordinality as w(u, hash, n)
cross join lateral (
	select count(*) > $2::bigint as long
	from (select from edges where user_id = w.u order by item_type, item_id desc limit (select $2::bigint + 1)) k) own
left join lateral (
	select item_type, item_id, liked, clock, liked_at, counter from edges
	where user_id = w.u and not own.long order by item_type, item_id desc ` + indexScan + `) e on true
where own.long or e.liked is not null or (select true from erasures where user_hash = w.hash)`

	// userItemsSQL returns the items of up to $4 edges of the user $1, after the item ($2, $3). It needs two ranges, because
	// the index sorts types and ids in opposite directions.
	userItemsSQL = `
(select item_type, item_id from edges where user_id = $1::bigint and item_type = $2::smallint and item_id < $3::bigint
 order by item_type, item_id desc limit (select $4::bigint))
union all
(select item_type, item_id from edges where user_id = $1::bigint and item_type > $2::smallint
 order by item_type, item_id desc limit (select $4::bigint))
order by item_type, item_id desc limit (select $4::bigint)`
)

// ShortHistories is like [Store.UsersEdges], but reads no edge of a user who has more than limit. It reports those users as long.
func (s *Store) ShortHistories(ctx context.Context, users []likes.UserID, limit int, out [][]store.SlotEdge, erased, long []bool) error {
	clear(out)
	return s.read(ctx, "read a user's edges", shortHistoriesStatement, func(p *params) {
		p.int8s(len(users), func(i int) int64 { return int64(users[i]) })
		p.int8(int64(limit))
		p.uuids(len(users), func(i int) [16]byte { return s.hash(users[i]) })
	}, func(row [][]byte) {
		i := bigint(row[6]) - 1
		switch {
		case boolean(row[7]):
			long[i] = true
		case row[0] == nil:
			erased[i] = true
		default:
			out[i] = append(out[i], userEdge(users[i], row))
		}
	})
}

// UserItems returns the items of up to limit edges of a user, unlikes included, in the order of [Store.LikedBy]. An item
// comes once for each counter.
func (s *Store) UserItems(ctx context.Context, user likes.UserID, after likes.Item, limit int) ([]likes.Item, error) {
	var items []likes.Item
	err := s.read(ctx, "read a user's items", userItemsStatement, func(p *params) {
		p.int8(int64(user))
		p.int2(int16(after.Type))
		p.int8(int64(after.ID))
		p.int8(int64(limit))
	}, func(row [][]byte) {
		items = append(items, likes.Item{Type: likes.ItemType(smallint(row[0])), ID: likes.ItemID(bigint(row[1]))})
	})
	return items, err
}
