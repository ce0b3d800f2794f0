package postgres

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	mixedCountsStatement    = "likectl_mixed_counts"
	mixedRegistersStatement = "likectl_mixed_registers"

	// The query calls unnest in the select list. In a FROM clause, unnest would materialize each array first.
	mixedCountsSQL = `
select n, k.count, k.version
from (select unnest($1::smallint[]) as c, unnest($2::smallint[]) as t, unnest($3::bigint[]) as id,
	generate_series(1::bigint, cardinality($3::bigint[])) as n) i
cross join lateral (select count, version from counters where counter = i.c and item_type = i.t and item_id = i.id offset 0) k`

	// mixedRegistersSQL reads the edges of several users. Each row of r names a user, a counter and a slice of the
	// item ids in $6. Often the user has fewer edges than the slice has items. It is then cheaper to read all of the
	// user's edges for that counter, so the result may include items that were not requested. It is for the index
	// of the first migration. With edgesByUser, it would scan a user's whole history for a rare counter.
	mixedRegistersSQL = `
select r.skip, r.size, i.id, e.liked, e.clock, e.liked_at
from (select unnest($1::bigint[]) as u, unnest($2::smallint[]) as c, unnest($3::smallint[]) as t,
	unnest($4::bigint[]) as skip, unnest($5::bigint[]) as size) r
cross join lateral (select array(
	select item_id from edges where user_id = r.u and counter = r.c order by item_type, item_id desc limit r.size) as ids offset 0) own
cross join lateral (
	select unnest(case when cardinality(own.ids) < r.size then own.ids else ($6::bigint[])[r.skip + 1 : r.skip + r.size] end) as id) i
cross join lateral (
	select liked, clock, liked_at from edges where counter = r.c and item_type = r.t and item_id = i.id and user_id = r.u offset 0) e`
)

var _ store.MixedReader = (*Store)(nil)

// MixedCounts implements [store.MixedReader].
func (s *Store) MixedCounts(ctx context.Context, keys []store.Key, out []store.CountRow) error {
	return s.readCountRows(ctx, mixedCountsStatement, out[:len(keys)], func(p *params) {
		p.int2s(len(keys), func(i int) int16 { return int16(keys[i].Counter) })
		p.int2s(len(keys), func(i int) int16 { return int16(keys[i].Item.Type) })
		p.int8s(len(keys), func(i int) int64 { return int64(keys[i].Item.ID) })
	})
}

// maxRun limits the length of a run: consecutive requested edges that differ only in the item id. The limit is needed
// because each result row is matched to its edge by a linear search of the run.
const maxRun = 100

// MixedRegisters implements [store.MixedReader].
func (s *Store) MixedRegisters(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	if s.IndexedByItem(ctx) {
		return s.registersByItem(ctx, edges, out)
	}
	var starts []int // where each run begins; a run's edges differ only in the item id
	var last likes.Edge
	for i, e := range edges {
		if e.Item.ID = 0; i == 0 || e != last || i-starts[len(starts)-1] == maxRun {
			starts, last = append(starts, i), e
		}
	}
	runs := len(starts)
	starts = append(starts, len(edges))
	clear(out[:len(edges)])
	return s.read(ctx, "read edges", mixedRegistersStatement, func(p *params) {
		p.int8s(runs, func(r int) int64 { return int64(edges[starts[r]].User) })
		p.int2s(runs, func(r int) int16 { return int16(edges[starts[r]].Counter) })
		p.int2s(runs, func(r int) int16 { return int16(edges[starts[r]].Item.Type) })
		p.int8s(runs, func(r int) int64 { return int64(starts[r]) })
		p.int8s(runs, func(r int) int64 { return int64(starts[r+1] - starts[r]) })
		p.int8s(len(edges), func(i int) int64 { return int64(edges[i].Item.ID) })
	}, func(row [][]byte) {
		start, size, id := bigint(row[0]), bigint(row[1]), likes.ItemID(bigint(row[2]))
		for i := start; i < start+size; i++ {
			if edges[i].Item.ID == id {
				out[i] = likes.Register{Liked: boolean(row[3]), Clock: likes.Clock(bigint(row[4])), LikedAt: timestamp(row[5])}
			}
		}
	})
}
