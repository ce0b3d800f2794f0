package postgres

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	itemEdgesStatement  = "likectl_item_edges"
	itemStatesStatement = "likectl_item_states"

	// itemEdgesSQL returns all edges from the user $1 to the items in $2 and $3.
	itemEdgesSQL = itemEdgesHeadSQL + "clock" + itemEdgesTailSQL
	// itemStatesSQL omits the clocks, and so needs only edgesByUser.
	itemStatesSQL = itemEdgesHeadSQL + "0::bigint" + itemEdgesTailSQL

	itemEdgesHeadSQL = `
select e.* from (select unnest($2::smallint[]) as t, unnest($3::bigint[]) as id) i
cross join lateral (
	select item_type, item_id, liked, `
	itemEdgesTailSQL = `, liked_at, counter from edges
	where user_id = $1::bigint and item_type = i.t and item_id = i.id ` + indexScan + `) e`
)

// States reads edges of one user, and leaves their clocks 0. It needs [Store.IndexedByItem].
func (s *Store) States(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	stored := map[likes.Edge]likes.Register{}
	err := s.edgesOfOne(ctx, itemStatesStatement, queriesByUser(edges)[0], stored)
	for i, e := range edges {
		out[i] = stored[e]
	}
	return err
}

// registersByItem reads edges with at most one index probe for each pair of user and item, however many edges a user has.
func (s *Store) registersByItem(ctx context.Context, edges []likes.Edge, out []likes.Register) (err error) {
	queries := queriesByUser(edges)
	stored := map[likes.Edge]likes.Register{}
	if len(queries) == 1 {
		err = s.edgesOfOne(ctx, itemEdgesStatement, queries[0], stored)
	} else {
		err = s.edgesOfSeveral(ctx, queries, stored)
	}
	for i, e := range edges {
		out[i] = stored[e]
	}
	return err
}

// queriesByUser returns a query for each run of one user's edges, with each item once.
func queriesByUser(edges []likes.Edge) []*store.PageQuery {
	var queries []*store.PageQuery
	var run *store.PageQuery
	listed := map[likes.Item]bool{}
	for _, e := range edges {
		if run == nil || run.User != e.User {
			run = &store.PageQuery{User: e.User}
			queries = append(queries, run)
			clear(listed)
		}
		if !listed[e.Item] {
			listed[e.Item] = true
			run.EdgesOf = append(run.EdgesOf, e.Item)
		}
	}
	return queries
}

// edgesOfOne reads one user's edges with an index probe for each item. A lone lookup is usually for a user with many edges,
// because a user with few is cached whole.
func (s *Store) edgesOfOne(ctx context.Context, statement string, q *store.PageQuery, stored map[likes.Edge]likes.Register) error {
	return s.read(ctx, "read edges", statement, func(p *params) {
		p.int8(int64(q.User))
		encodeItems(p, q.EdgesOf)
	}, func(row [][]byte) {
		e := userEdge(q.User, row)
		stored[e.Edge] = e.Register
	})
}

// edgesOfSeveral reads several users' edges with pagesSQL. It serves all visitors while the cache is down, so it needs that
// statement's shortcut for users with few edges.
func (s *Store) edgesOfSeveral(ctx context.Context, queries []*store.PageQuery, stored map[likes.Edge]likes.Register) error {
	results := make([]store.PageResult, len(queries))
	if err := s.ReadPages(ctx, queries, results); err != nil {
		return err
	}
	for i, q := range queries {
		for _, e := range results[i].Edges {
			stored[likes.Edge{Counter: e.Counter, Item: q.EdgesOf[e.At], User: q.User}] = e.Register
		}
	}
	return nil
}
