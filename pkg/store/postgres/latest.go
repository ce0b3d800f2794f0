package postgres

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
)

const (
	latestLikersStatement = "likectl_latest_likers"
	latestLikesStatement  = "likectl_latest_likes"

	// latestLikersSQL reads the end of each item's range in the index edgesByTime.
	latestLikersSQL = `
select n, e.user_id, e.liked_at
from unnest($2::smallint[], $3::bigint[]) with ordinality as i(t, id, n)
cross join lateral (
	select user_id, liked_at from edges
	where counter = $1::smallint and item_type = i.t and item_id = i.id and liked and (liked_at, user_id) < ($4::timestamptz, $5::bigint)
	order by liked_at desc, user_id desc limit $6::bigint) e`

	// latestLikesSQL sorts the user's entries in the index edgesByUser. "+ 0" keeps the planner away from the other indexes,
	// which begin with the counter.
	latestLikesSQL = `
select item_type, item_id, liked_at from edges
where user_id = $1::bigint and counter + 0 = $2::smallint and item_type between $3::smallint and $4::smallint and liked
and (liked_at, item_type, item_id) < ($5::timestamptz, $6::smallint, $7::bigint)
order by liked_at desc, item_type desc, item_id desc limit $8::bigint`
)

// LatestLikers implements [listing.ByTime].
func (s *Store) LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	pages := make([][]likes.Member, len(items))
	err := s.read(ctx, "read the latest likers", latestLikersStatement, func(p *params) {
		p.int2(int16(c))
		encodeItems(p, items)
		p.time(after.LikedAt)
		p.int8(int64(after.Edge.User))
		p.int8(int64(limit))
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
