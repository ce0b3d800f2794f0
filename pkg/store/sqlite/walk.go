package sqlite

import (
	"context"
	"database/sql/driver"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// selectWalk includes tombstones; see [store.Walker].
	selectWalk statement = `SELECT counter, item_type, item_id, user_id, liked_at, liked FROM edges
		WHERE (counter, item_type, item_id, user_id) > (?, ?, ?, ?)
		ORDER BY counter, item_type, item_id, user_id LIMIT ?`

	sumCounters statement = `SELECT counter, sum(count) FROM counters WHERE ? IN (0, counter) GROUP BY counter`
)

// WalkEdges implements [store.Walker] with one range of the primary key.
func (s *Store) WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error) {
	if err := store.CheckWalk(limit); err != nil {
		return store.EdgePage{}, err
	}
	var page store.EdgePage
	var last likes.Edge
	seen := 0
	err := s.read(ctx, "walk over the edges", func(r *conn) error {
		r.bindKey(store.KeyOf(after))
		r.bind(int64(after.User), int64(limit))
		return r.query(ctx, selectWalk, 1, func(v []driver.Value) {
			seen++
			last = likes.Edge{
				Counter: likes.Counter(number(v[0])), User: likes.UserID(number(v[3])),
				Item: likes.Item{Type: likes.ItemType(number(v[1])), ID: likes.ItemID(number(v[2]))},
			}
			if number(v[5]) == 1 {
				page.Members = append(page.Members, likes.Member{Edge: last, LikedAt: instant(v[4])})
			}
		})
	})
	if err != nil {
		return store.EdgePage{}, err
	}
	if seen == limit {
		page.Next = last
	}
	return page, nil
}

// EstimateEdges implements [store.Walker] by summing the counters, since each count equals its number of edges.
func (s *Store) EstimateEdges(ctx context.Context, c likes.Counter) (int64, error) {
	var n int64
	err := s.read(ctx, "add up the counters", func(r *conn) error {
		r.bind(int64(c))
		return r.query(ctx, sumCounters, 2, func(v []driver.Value) {
			if likes.Counter(number(v[0])).IsSet() { //nolint:gosec // stored from a Counter
				n += number(v[1])
			}
		})
	})
	return n, err
}
