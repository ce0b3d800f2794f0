package postgres

import (
	"context"

	"likectl/pkg/likes"
)

const (
	itemEdgesStatement = "likectl_item_edges"

	// itemEdgesSQL returns all edges from each user in $1 to the item at the same position of $2 and $3.
	itemEdgesSQL = `
select i.n, e.counter, e.liked, e.clock, e.liked_at
from (select unnest($1::bigint[]) as u, unnest($2::smallint[]) as t, unnest($3::bigint[]) as id,
	generate_series(1::bigint, cardinality($3::bigint[])) as n) i
cross join lateral (
	select counter, liked, clock, liked_at from edges where user_id = i.u and item_type = i.t and item_id = i.id ` + indexScan + `) e`
)

// registersByItem reads edges with one index probe for each pair of user and item, however long the user's history is.
func (s *Store) registersByItem(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	var pairs []likes.Edge
	listed := map[likes.Edge]bool{}
	for _, e := range edges {
		pair := likes.Edge{User: e.User, Item: e.Item}
		if !listed[pair] {
			listed[pair] = true
			pairs = append(pairs, pair)
		}
	}
	stored := map[likes.Edge]likes.Register{}
	err := s.read(ctx, "read edges", itemEdgesStatement, func(p *params) {
		p.int8s(len(pairs), func(i int) int64 { return int64(pairs[i].User) })
		p.int2s(len(pairs), func(i int) int16 { return int16(pairs[i].Item.Type) })
		p.int8s(len(pairs), func(i int) int64 { return int64(pairs[i].Item.ID) })
	}, func(row [][]byte) {
		e := pairs[bigint(row[0])-1]
		e.Counter = likes.Counter(smallint(row[1]))
		stored[e] = likes.Register{Liked: boolean(row[2]), Clock: likes.Clock(bigint(row[3])), LikedAt: timestamp(row[4])}
	})
	for i, e := range edges {
		out[i] = stored[e]
	}
	return err
}
