package sqlite

import (
	"context"
	"database/sql/driver"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// The indexes have the counter before the item. To read all counters of an item, these queries step from each counter
// that has rows to the next, and look the item up under each.
const (
	selectCountsOf statement = `WITH RECURSIVE used (counter) AS (
			SELECT min(counter) FROM counters
			UNION ALL SELECT (SELECT min(counter) FROM counters WHERE counter > used.counter) FROM used WHERE counter NOT NULL)
		SELECT k.column1, c.counter, c.count, c.version, (SELECT epoch FROM likectl_meta)
		FROM used CROSS JOIN (VALUES {(#,?,?)}) AS k CROSS JOIN counters AS c
		ON c.counter = used.counter AND c.item_type = k.column2 AND c.item_id = k.column3`

	selectEdgesTo statement = `WITH RECURSIVE used (counter) AS (
			SELECT min(counter) FROM edges WHERE user_id = ?1
			UNION ALL SELECT (SELECT min(counter) FROM edges WHERE user_id = ?1 AND counter > used.counter) FROM used WHERE counter NOT NULL)
		SELECT k.column1, e.counter, e.liked, e.clock, e.liked_at
		FROM used CROSS JOIN (VALUES {(#,?,?)}) AS k CROSS JOIN edges AS e INDEXED BY edges_by_user
		ON e.user_id = ?1 AND e.counter = used.counter AND e.item_type = k.column2 AND e.item_id = k.column3`

	// This reads only the index, where a user's entries are next to each other.
	selectEdgeBeyond statement = "SELECT 1 FROM edges INDEXED BY edges_by_user WHERE user_id = ? LIMIT 1 OFFSET ?"
)

// maxReactions limits the edges that are read to keep a user in memory. Each is on another page of the file, and they
// are read again after each of the user's writes. For a longer history, looking up a feed's items is cheaper.
const maxReactions = 32

// reactions holds all edges of a user, including unlikes, or none if there are more than maxReactions.
type reactions struct {
	edges   []reaction
	tooMany bool
}

type reaction struct {
	store.Key
	likes.Register
}

// to returns the edges to some items.
func (r reactions) to(items []likes.Item) (found []store.PageEdge) {
	for _, e := range r.edges {
		for i, item := range items {
			if e.Item == item {
				found = append(found, store.PageEdge{Register: e.Register, Counter: e.Counter, At: i})
			}
		}
	}
	return found
}

// reactionsOf reads a user's edges. It must run in a transaction.
func (c *conn) reactionsOf(ctx context.Context, user likes.UserID) (r reactions, err error) {
	c.bind(int64(user), maxReactions)
	err = c.query(ctx, selectEdgeBeyond, 1, func([]driver.Value) { r.tooMany = true })
	if err != nil || r.tooMany {
		return r, err
	}
	c.bind(int64(user), maxReactions)
	err = c.query(ctx, selectEdgesOf, 1, func(v []driver.Value) {
		r.edges = append(r.edges, reaction{keyOf(v), register(v[3], v[4], v[5])})
	})
	return r, err
}

// edgesTo reads a user's edges to some items.
func (c *conn) edgesTo(ctx context.Context, user likes.UserID, items []likes.Item) (found []store.PageEdge, err error) {
	err = c.queryItems(ctx, selectEdgesTo, []int64{int64(user)}, items, func(at int, v []driver.Value) {
		found = append(found, store.PageEdge{Register: register(v[1], v[2], v[3]), Counter: likes.Counter(number(v[0])), At: at})
	})
	return found, err
}

// countsOf reads all stored counts of each item.
func (c *conn) countsOf(ctx context.Context, items []likes.Item) ([][]store.PageCount, error) {
	counts := make([][]store.PageCount, len(items))
	err := c.queryItems(ctx, selectCountsOf, nil, items, func(at int, v []driver.Value) {
		version := likes.CountVersion{Epoch: likes.Epoch(number(v[3])), N: number(v[2])}
		row := store.CountRow{N: number(v[1]), Version: version}
		counts[at] = append(counts[at], store.PageCount{CountRow: row, Counter: likes.Counter(number(v[0]))})
	})
	return counts, err
}

// queryItems runs a query whose parameters are args and then a list of items. The first column of a result row must be
// the item's number in that list. fn gets the item's index and the other columns.
func (c *conn) queryItems(ctx context.Context, s statement, args []int64, items []likes.Item, fn func(at int, v []driver.Value)) error {
	const columns = 2
	for first := 0; first < len(items); first += maxRows {
		part := items[first:min(first+maxRows, len(items))]
		c.bind(args...)
		for _, item := range part {
			c.bindItem(item)
		}
		rows := padded(len(part))
		c.bindNulls((rows - len(part)) * columns)
		err := c.query(ctx, s, rows, func(v []driver.Value) { fn(first+int(number(v[0])), v[1:]) })
		if err != nil {
			return err
		}
	}
	return nil
}
