package postgres

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// likedSQL counts liked edges by summing the counters. It is exact, and fast for up to a few million
	// counters. $1 is a counter, or 0 for all. $2 lists the counters that have edges.
	likedSQL = "select coalesce(sum(count), 0)::bigint from counters where $1::smallint in (0, counter) and counter = any($2::int[])"
	// rowsSQL reads the planner's estimate of the number of edges, including tombstones.
	rowsSQL = "select coalesce(sum(greatest(reltuples, 0)), 0)::bigint from pg_class where oid in (" + edgeTablesSQL + ")"
	// edgeTablesSQL selects the edge table, or its partitions if it has any.
	edgeTablesSQL = `
select oid from pg_class where oid = to_regclass('edges') and relkind = 'r'
union all select inhrelid from pg_inherits where inhparent = to_regclass('edges')`
)

// WalkEdges implements [store.Walker] with one range of the primary key.
func (s *Store) WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error) {
	if err := store.CheckWalk(limit); err != nil {
		return store.EdgePage{}, err
	}

	var page store.EdgePage
	var last likes.Edge
	seen := 0
	err := s.read(ctx, "walk over the edges", walkStatement, func(p *params) {
		p.int2(int16(after.Counter))
		p.int2(int16(after.Item.Type))
		p.int8(int64(after.Item.ID))
		p.int8(int64(after.User))
		p.int8(int64(limit))
	}, func(row [][]byte) {
		seen++
		last = likes.Edge{
			Counter: likes.Counter(smallint(row[0])), User: likes.UserID(bigint(row[3])),
			Item: likes.Item{Type: likes.ItemType(smallint(row[1])), ID: likes.ItemID(bigint(row[2]))},
		}
		if boolean(row[5]) {
			page.Members = append(page.Members, likes.Member{Edge: last, LikedAt: timestamp(row[4])})
		}
	})
	if err != nil {
		return store.EdgePage{}, err
	}

	if seen == limit {
		page.Next = last
	}
	return page, nil
}

// EstimateEdges implements [store.Walker].
func (s *Store) EstimateEdges(ctx context.Context, c likes.Counter) (n int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*s.timeout)
	defer cancel()
	err = s.pool.QueryRow(ctx, likedSQL, int16(c), setCounters()).Scan(&n)
	if err != nil && c == 0 { // the sum may have timed out, so use the planner's estimate
		err = s.pool.QueryRow(ctx, rowsSQL).Scan(&n)
	}
	if err != nil {
		return 0, s.readErr("estimate the edges", err)
	}
	return n, nil
}
