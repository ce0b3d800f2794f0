package postgres

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
)

const (
	latestLikersStatement = "likectl_latest_likers"
	latestLikesStatement  = "likectl_latest_likes"

	likedFortnightSQL = "(date_part('day', liked_at - '2000-01-01Z'::timestamptz)::int / 14)"
	afterFortnightSQL = "(date_part('day', $4::timestamptz - '2000-01-01Z'::timestamptz)::int / 14)"

	// inFortnightsSQL is the condition of edgesByFortnight. If it were plain "liked", other statements could get a plan that scans that index.
	inFortnightsSQL = "liked::int = 1"

	// fortnightsSQL lists the fortnights that have likes, from that of $4 backwards. Postgres finds each only when it is asked for.
	fortnightsSQL = `
with recursive fortnights(fortnight) as (
	select ` + afterFortnightSQL + ` + 1
	union all
	select (select ` + likedFortnightSQL + ` from edges where ` + likedFortnightSQL + ` < fortnight and ` + inFortnightsSQL + ` order by 1 desc limit 1)
	from fortnights where fortnight is not null)`

	// byKeySQL reads the edges of the item i. With a range and an order, the primary key is the only index that suits it.
	byKeySQL = " from edges where counter = $1::smallint and item_type = i.t and item_id between i.id and i.id order by item_id"

	newestPageSQL = " and (liked_at, user_id) < ($4::timestamptz, $5::bigint) order by liked_at desc, user_id desc limit $6::bigint"

	// latestLikersSQL searches edgesByFortnight for each item, one fortnight after another until the page is full. An item with
	// up to eight edges would often take all fortnights, so its edges are sorted instead. So are those of all items if $7 says
	// that the index is missing.
	latestLikersSQL = fortnightsSQL + `
select n, e.user_id, e.liked_at
from unnest($2::smallint[], $3::bigint[]) with ordinality as i(t, id, n)
cross join lateral (select $7::bool and exists (select` + byKeySQL + ` offset 8) offset 0) s(searched)
cross join lateral (
	(select user_id, liked_at from (select user_id, liked_at, ` + rowLikedSQL + ` as liked` + byKeySQL + ` offset 0) few
	where not searched and liked` + newestPageSQL + `)
	union all
	(select m.* from (select fortnight from fortnights offset 1) known cross join lateral (
		select user_id, liked_at from edges where ` + likedFortnightSQL + ` = fortnight and ` + inFortnightsSQL + `
		and counter = $1::smallint and item_type = i.t and item_id = i.id` + newestPageSQL + `) m
	where searched limit $6::bigint)) e`

	// latestLikesSQL sorts the user's entries in the index edgesByUser. "+ 0" keeps the planner away from the primary key,
	// which begins with the counter.
	latestLikesSQL = `
select item_type, item_id, liked_at from edges
where user_id = $1::bigint and counter + 0 = $2::smallint and item_type between $3::smallint and $4::smallint and liked
and (liked_at, item_type, item_id) < ($5::timestamptz, $6::smallint, $7::bigint)
order by liked_at desc, item_type desc, item_id desc limit $8::bigint`
)

// LatestLikers implements [listing.ByTime].
func (s *Store) LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	indexed := s.hasIndexes(ctx, &s.byFortnight, edgesByFortnight)
	pages := make([][]likes.Member, len(items))
	err := s.read(ctx, "read the latest likers", latestLikersStatement, func(p *params) {
		p.int2(int16(c))
		encodeItems(p, items)
		p.time(after.LikedAt)
		p.int8(int64(after.Edge.User))
		p.int8(int64(limit))
		p.bool(indexed)
	}, func(row [][]byte) {
		i := bigint(row[0]) - 1
		e := likes.Edge{Counter: c, Item: items[i], User: likes.UserID(bigint(row[1]))}
		pages[i] = append(pages[i], likes.Member{Edge: e, LikedAt: timestamp(row[2])})
	})
	if err != nil {
		return nil, err
	}
	return pages, nil
}

// LatestLikes implements [listing.ByTime].
func (s *Store) LatestLikes(ctx context.Context, c likes.Counter, user likes.UserID, of likes.ItemType, after likes.Member, limit int) ([]likes.Member, error) {
	var page []likes.Member
	lowest, highest := listing.TypeRange(of)
	err := s.read(ctx, "read a user's latest likes", latestLikesStatement, func(p *params) {
		p.int8(int64(user))
		p.int2(int16(c))
		p.int2(int16(lowest))
		p.int2(int16(highest))
		p.time(after.LikedAt)
		p.int2(int16(after.Edge.Item.Type))
		p.int8(int64(after.Edge.Item.ID))
		p.int8(int64(limit))
	}, func(row [][]byte) {
		item := likes.Item{Type: likes.ItemType(smallint(row[0])), ID: likes.ItemID(bigint(row[1]))}
		page = append(page, likes.Member{Edge: likes.Edge{Counter: c, Item: item, User: user}, LikedAt: timestamp(row[2])})
	})
	if err != nil {
		return nil, err
	}
	return page, nil
}
