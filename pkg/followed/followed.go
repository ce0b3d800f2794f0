// Package followed finds the likers of items among the users whom a viewer follows.
package followed

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
)

// A request reads at most MaxItems × MaxFollows edges.
const (
	MaxItems   = 50
	MaxFollows = 1000
	// PerItem is how many likers are returned for an item.
	PerItem = 3

	// step is how many followed users are looked up at once.
	step = 100
)

// Finder reads the stores.
type Finder struct {
	// Databases returns the SQL databases with their present slots.
	Databases func() tables.Databases
	// Registers has the edges from tier 4 on.
	Registers store.Registers
	Edges     store.Edges
	Catalog   store.Catalog
}

// Find returns each item's first likers by user id, without users who block the viewer or whom the
// viewer blocks. partial is true if the viewer follows more than MaxFollows users. Items are
// distinct.
func (f Finder) Find(ctx context.Context, c likes.Counter, viewer likes.UserID, items []likes.Item) (found []likes.Member, partial bool, err error) {
	users, partial, err := f.follows(ctx, viewer)
	if err != nil || len(users) == 0 || len(items) == 0 {
		return nil, partial, err
	}
	counts := make([]store.CountRow, len(items))
	if err := f.Edges.Counts(ctx, c, items, counts); err != nil {
		return nil, false, err
	}
	has := map[likes.Item]int{}
	add := func(m likes.Member) {
		if _, follows := slices.BinarySearch(users, m.Edge.User); follows && has[m.Edge.Item] < PerItem {
			has[m.Edge.Item]++
			found = append(found, m)
		}
	}
	var popular []likes.Item
	for i, item := range items {
		switch n := counts[i].N; {
		case n == 0:
		case n >= int64(len(users)) || len(users) <= step:
			popular = append(popular, item)
		default: // the item has fewer likers than the viewer has follows, so read the likers
			likers, err := f.Edges.Likers(ctx, c, item, users[0]-1, len(users))
			if err != nil {
				return nil, false, err
			}
			for _, m := range likers {
				add(m)
			}
		}
	}
	for some := range slices.Chunk(users, step) {
		var edges []likes.Edge
		for _, item := range popular {
			for i := 0; i < len(some) && has[item] < PerItem; i++ {
				edges = append(edges, likes.Edge{Counter: c, Item: item, User: some[i]})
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

// follows returns the users whom the viewer follows and may see, ascending.
func (f Finder) follows(ctx context.Context, viewer likes.UserID) (users []likes.UserID, partial bool, err error) {
	var rows []tables.Row
	for _, limit := range []int{step, MaxFollows + 1} { // start small, since a scan runs on into other users' rows
		if rows, err = f.Databases().Stores[0].Scan(ctx, tables.Follows, &tables.Row{N: [9]int64{int64(viewer)}}, limit); err != nil {
			return nil, false, err
		}
		if rows = slices.DeleteFunc(rows, func(r tables.Row) bool { return r.N[0] != int64(viewer) }); len(rows) < limit {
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

// get returns the stored edges. Those of one item are in the order of their users.
func (f Finder) get(ctx context.Context, edges []likes.Edge) (stored []store.SlotEdge, err error) {
	if f.Registers != nil && len(edges) > 0 {
		registers := make([]likes.Register, len(edges))
		err = f.Registers.Get(ctx, edges, registers)
		for i, r := range registers {
			stored = append(stored, store.SlotEdge{Edge: edges[i], Register: r})
		}
		return stored, err
	}
	dbs, keys := f.Databases(), map[int][]tables.Row{}
	for _, e := range edges {
		n := dbs.Slots.Cluster(e.Item)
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
