// Package followedlikers finds out which of the users that a viewer follows have liked an item.
package followedlikers

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// A request reads at most MaxItems × MaxFollows edges.
const (
	MaxItems   = 50
	MaxFollows = 1000
	// PerItem is how many likers are returned for an item.
	PerItem = 3

	// step is the number of followed users whose likes are looked up in one batch.
	step = 100
	// rowCost is the cost of reading a liker from a SQL database, in lookups of an edge. Each liker's row can be a read from
	// the disk, while most lookups end in the index.
	rowCost = 30
)

// Finder looks up likes by the users that a viewer follows.
type Finder struct {
	// Databases returns the SQL databases and the current assignment of slots to them.
	Databases func() tables.Databases
	// Registers stores the edges at tier 4 and above. If it is nil, the edges are in the SQL databases.
	Registers store.Registers
	Edges     store.Edges
	Catalog   store.Catalog
}

// Find returns, for each item, up to PerItem likes by users that the viewer follows. It prefers the lowest user ids,
// and omits users who block the viewer or whom the viewer blocks. The items must be distinct.
//
// Find checks at most MaxFollows users. If the viewer follows more, it sets partial to true.
func (f Finder) Find(ctx context.Context, c likes.Counter, viewer likes.UserID, items []likes.Item) (found []likes.Member, partial bool, err error) {
	users, partial, err := f.follows(ctx, viewer)
	if err != nil || len(users) == 0 || len(items) == 0 {
		return nil, partial, err
	}
	counts := make([]store.CountRow, len(items))
	if err := f.Edges.Counts(ctx, c, items, counts); err != nil {
		return nil, false, err
	}

	perItem := map[likes.Item]int{}
	add := func(m likes.Member) {
		if _, follows := slices.BinarySearch(users, m.Edge.User); follows && perItem[m.Edge.Item] < PerItem {
			perItem[m.Edge.Item]++
			found = append(found, m)
		}
	}

	// Read the likers of each item that has few, and put the other items aside.
	var popular []likes.Item
	for i, item := range items {
		switch n := counts[i].N; {
		case n == 0:
		case !f.listsCheaply(n, len(users)):
			popular = append(popular, item)
		default:
			likers, err := f.Edges.Likers(ctx, c, item, users[0]-1, len(users))
			if err != nil {
				return nil, false, err
			}
			for _, m := range likers {
				add(m)
			}
		}
	}

	// For the popular items, look up the followed users' edges, one chunk of users at a time.
	for chunk := range slices.Chunk(users, step) {
		var edges []likes.Edge
		for _, item := range popular {
			for i := 0; i < len(chunk) && perItem[item] < PerItem; i++ {
				edges = append(edges, likes.Edge{Counter: c, Item: item, User: chunk[i]})
			}
		}
		stored, err := f.get(ctx, edges)
		if err != nil {
			return nil, false, err
		}
		for _, e := range stored {
			if e.Liked {
				add(likes.Member{Edge: e.Edge, LikedAt: e.LikedAt})
			}
		}
	}
	return found, partial, nil
}

// listsCheaply reports whether reading an item's likers costs less than looking up the followed users' edges.
func (f Finder) listsCheaply(likers int64, users int) bool {
	cost := likers
	if f.Registers == nil {
		cost *= rowCost
	}
	return users > step && cost < int64(users)
}

// follows returns up to MaxFollows users that the viewer follows, sorted by id. It
// omits a user if there is a block in either direction.
func (f Finder) follows(ctx context.Context, viewer likes.UserID) (users []likes.UserID, partial bool, err error) {
	var rows []tables.Row
	// Try a small limit first, because Scan does not stop at the end of the viewer's rows.
	for _, limit := range []int{step, MaxFollows + 1} {
		if rows, err = f.Databases().Stores[0].Scan(ctx, tables.Follows, &tables.Row{N: [9]int64{int64(viewer)}}, limit); err != nil {
			return nil, false, err
		}
		rows = slices.DeleteFunc(rows, func(r tables.Row) bool { return r.N[0] != int64(viewer) })
		if len(rows) < limit {
			break
		}
	}

	all := tables.Map(rows[:min(len(rows), MaxFollows)], func(r tables.Row) likes.UserID { return likes.UserID(r.N[1]) })
	blocked := make([]bool, len(all))
	if len(all) > 0 {
		err = f.Catalog.Blocked(ctx, viewer, all, blocked)
	}
	for i, user := range all {
		if !blocked[i] {
			users = append(users, user)
		}
	}
	return users, len(rows) > MaxFollows, err
}

// get reads the stored state of the given edges. Within each item, the results are ordered by user id.
func (f Finder) get(ctx context.Context, edges []likes.Edge) (stored []store.SlotEdge, err error) {
	if f.Registers != nil && len(edges) > 0 {
		registers := make([]likes.Register, len(edges))
		err = f.Registers.Get(ctx, edges, registers)
		for i, r := range registers {
			stored = append(stored, store.SlotEdge{Edge: edges[i], Register: r})
		}
		return stored, err
	}

	dbs := f.Databases()
	keys := map[int][]tables.Row{}
	for _, e := range edges {
		n := dbs.Slots.Database(e.Item)
		keys[n] = append(keys[n], tables.EdgeRow(store.SlotEdge{Edge: e}))
	}
	for n, some := range keys {
		rows, err := dbs.Stores[n].Get(ctx, tables.Edges, some)
		if err != nil {
			return nil, err
		}
		slices.SortFunc(rows, tables.Edges.Compare)
		stored = append(stored, tables.Map(rows, tables.EdgeOf)...)
	}
	return stored, nil
}
