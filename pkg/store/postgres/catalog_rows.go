package postgres

import (
	"context"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	catalogRowsStatement = "likectl_catalog_rows"
	// The result mixes items, blocks and follows. For an item, the first column is the owner. For a block or a follow,
	// the first column is the user and the level is null. The sixth column then says whether the row is a follow.
	catalogRowsSQL = itemRowsSQL + `
where (select likectl_holds($1::smallint[], $2::bigint[], $6::bool))
union all` + tieRowsSQL
	tieRowsSQL = `
select u, b.*, null::smallint, null::smallint, false, null::bigint from unnest($3::bigint[]) as u cross join lateral (
	(select 0::smallint, blocked_id from blocks where blocker_id = u order by blocked_id)
	union all (select 0::smallint, blocker_id from blocks where blocked_id = u order by blocker_id)
	union all select item_type, item_id from item_blocks where blocked_id = u
	limit $5::bigint) b
union all
select u, f.*, null, null, true, null from unnest($4::bigint[]) as u cross join lateral (
	select 0::smallint, followee_id from follows where follower_id = u order by followee_id limit $5::bigint) f`
)

// CatalogRows implements [visibility.RowSource] with one statement.
func (s *Store) CatalogRows(ctx context.Context, q visibility.RowQuery) (items []visibility.Item, ties []visibility.Tie, err error) {
	var rows store.PreloadRows
	err = s.read(ctx, "read items, blocks and follows", catalogRowsStatement,
		func(p *params) { encodeRowQuery(p, q, s.divided.Load()) }, func(v [][]byte) { addCatalogRow(&rows, v) })
	return rows.Items, rows.Ties, err
}

func encodeRowQuery(p *params, q visibility.RowQuery, divided bool) {
	encodeItems(p, q.Items)
	p.int8s(len(q.BlocksOf), func(i int) int64 { return int64(q.BlocksOf[i]) })
	p.int8s(len(q.FollowsOf), func(i int) int64 { return int64(q.FollowsOf[i]) })
	p.int8(int64(q.Limit))
	p.bool(divided)
}

func addCatalogRow(to *store.PreloadRows, v [][]byte) {
	if v[3] != nil {
		to.Items = append(to.Items, decodeItemRow(v))
		return
	}
	to.Ties = append(to.Ties, visibility.Tie{
		User:   likes.UserID(bigint(v[0])),
		Type:   likes.ItemType(smallint(v[1])),
		Other:  bigint(v[2]),
		Follow: boolean(v[5]),
	})
}

// CatalogRows implements [visibility.RowSource].
func (r *Replica) CatalogRows(ctx context.Context, q visibility.RowQuery) ([]visibility.Item, []visibility.Tie, error) {
	return r.s.CatalogRows(ctx, q)
}
