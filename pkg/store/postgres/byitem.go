package postgres

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	pagesStatement      = "likectl_pages"
	indexPagesStatement = "likectl_index_pages"

	// indexScan ends a subquery with a limit that limits nothing. The planner then prefers a quick start, and so avoids a
	// bitmap scan, which costs half as much again for the few rows of one item.
	indexScan = "limit (select null::bigint)"

	// pagesSQL first returns the counts of the items in $1 and $2, with one index probe for each item. The first
	// column is the item's position. It then returns the edges of the users in $3, each to the items from position
	// $4 to $5 of $6 and $7, again with one probe for each item.
	//
	// Most users have very few edges. One probe finds that out, and only the items among those edges are then read.
	// The limit is hidden from the planner, which would otherwise expect fewer rows and sort all of the user's edges.
	pagesSQL = pagesHeadSQL + "clock" + pagesTailSQL
	// indexPagesSQL omits the clocks, and so needs only edgesByUser. Each row of an old like would be a read from the disk.
	indexPagesSQL = pagesHeadSQL + "0::bigint as clock" + pagesTailSQL

	pagesHeadSQL = `
select i.n, k.counter, k.count, k.version, null::bool, null::timestamptz
from (select unnest($1::smallint[]) as t, unnest($2::bigint[]) as id, generate_series(1::bigint, cardinality($2::bigint[])) as n) i
cross join lateral (select counter, count, version from counters where item_id + 0 = i.id and item_type + 0 = i.t ` + indexScan + `) k
union all
select i.n, e.counter, e.clock, v.query, e.liked, e.liked_at
from (select unnest($3::bigint[]) as u, unnest($4::bigint[]) as first, unnest($5::bigint[]) as last,
	generate_series(1::bigint, cardinality($3::bigint[])) as query) v
cross join lateral (
	select array(select item_id from edges where user_id = v.u order by item_type, item_id desc limit (select 10)) as ids
	where v.first <= v.last offset 0) own
cross join lateral (
	select n from (select generate_series(v.first, v.last) as n) s where cardinality(own.ids) = 10 or ($7::bigint[])[n] = any(own.ids) offset 0) i
cross join lateral (
	select counter, liked, liked_at, `
	pagesTailSQL = ` from edges
	where user_id = v.u and item_type = ($6::smallint[])[i.n] and item_id = ($7::bigint[])[i.n] ` + indexScan + `) e`
)

var _ store.PageReader = (*Store)(nil)

// ReadPages implements [store.PageReader] with one statement.
func (s *Store) ReadPages(ctx context.Context, queries []*store.PageQuery, out []store.PageResult) error {
	counted, positions := distinctItems(queries)
	reacted := make([]likes.Item, 0, len(positions))
	starts := make([]int64, len(queries)+1) // query i asks for the edges of reacted[starts[i]:starts[i+1]]
	statement := indexPagesStatement
	for i, q := range queries {
		reacted = append(reacted, q.EdgesOf...)
		starts[i+1] = int64(len(reacted))
		if len(q.EdgesOf) > 0 && !q.SkipClocks {
			statement = pagesStatement
		}
	}

	var epoch likes.Epoch
	rows := make([]store.PageCount, 0, 2*len(counted))
	counts := make([][]store.PageCount, len(counted))
	err := s.readIn(ctx, "read counts and edges", statement, func(p *params) {
		encodeItems(p, counted)
		p.int8s(len(queries), func(i int) int64 { return int64(queries[i].User) })
		p.int8s(len(queries), func(i int) int64 { return starts[i] + 1 })
		p.int8s(len(queries), func(i int) int64 { return starts[i+1] })
		encodeItems(p, reacted)
	}, func(e likes.Epoch) {
		epoch = e
		clear(counts)
		clear(out[:len(queries)])
	}, func(v [][]byte) {
		n := bigint(v[0]) - 1
		counter := likes.Counter(smallint(v[1]))
		if v[4] == nil { // the row is a count, not an edge
			count := store.CountRow{N: bigint(v[2]), Version: likes.CountVersion{Epoch: epoch, N: bigint(v[3])}}
			rows = append(rows, store.PageCount{Counter: counter, CountRow: count})
			counts[n] = rows[len(rows)-1-len(counts[n]):] // a lateral join returns the rows of an item together
			return
		}
		q := bigint(v[3]) - 1
		edge := likes.Register{Clock: likes.Clock(bigint(v[2])), Liked: boolean(v[4]), LikedAt: timestamp(v[5])}
		out[q].Edges = append(out[q].Edges, store.PageEdge{Register: edge, Counter: counter, At: int(n - starts[q])})
	})

	// Each item's counts were read once. Hand them to every query that asked for them.
	all := columnOf(positions, func(n int) []store.PageCount { return counts[n] })
	for i, q := range queries {
		out[i].Counts = all[:len(q.CountsOf)]
		all = all[len(q.CountsOf):]
	}
	return err
}

// distinctItems returns the items whose counts are wanted, each once, and where to find every item of every query.
func distinctItems(queries []*store.PageQuery) (items []likes.Item, positions []int) {
	total := 0
	for _, q := range queries {
		total += len(q.CountsOf)
	}
	items = make([]likes.Item, 0, total)
	positions = make([]int, 0, total)
	known := make(map[likes.Item]int, total)
	for _, q := range queries {
		for _, item := range q.CountsOf {
			n, ok := known[item]
			if !ok {
				n = len(items)
				known[item], items = n, append(items, item)
			}
			positions = append(positions, n)
		}
	}
	return items, positions
}
