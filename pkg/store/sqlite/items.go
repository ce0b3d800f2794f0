package sqlite

import (
	"context"
	"database/sql/driver"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	selectItems statement = `SELECT k.column1, ` + itemColumns + `
		FROM (VALUES {(#,?,?)}) AS k CROSS JOIN items AS i ON i.item_type = k.column2 AND i.item_id = k.column3`

	// See insertEdges for OR FAIL.
	insertItems statement = "INSERT OR FAIL " + intoItems

	upsertItems statement = "INSERT " + intoItems + " ON CONFLICT DO UPDATE SET " + replaceItem
)

// eachItem calls fn for each of the items that has a row.
func (c *conn) eachItem(ctx context.Context, items []likes.Item, fn func(at int, row visibility.Item)) error {
	return c.queryItems(ctx, selectItems, nil, items, func(at int, v []driver.Value) { fn(at, decodeItem(items[at], v)) })
}

// changeItems applies a change to each of some distinct items, and returns the rows that differ from before.
func (c *conn) changeItems(ctx context.Context, items []likes.Item, change func(i int, stored visibility.Item) store.ItemChange) ([]visibility.Item, error) {
	stored := make([]visibility.Item, len(items))
	if err := c.eachItem(ctx, items, func(at int, row visibility.Item) { stored[at] = row }); err != nil {
		return nil, err
	}
	var added, updated []visibility.Item
	for i, was := range stored {
		now := change(i, was).Over(was)
		switch {
		case was == visibility.Item{}:
			added = append(added, now)
		case was != now:
			updated = append(updated, now)
		}
	}
	if err := c.storeItems(ctx, insertItems, added); err != nil {
		return nil, err
	}
	return append(added, updated...), c.storeItems(ctx, upsertItems, updated)
}

func (c *conn) storeItems(ctx context.Context, write statement, rows []visibility.Item) error {
	for len(rows) > 0 {
		n := chunk(len(rows))
		for _, r := range rows[:n] {
			c.bindItemRow(r)
		}
		if err := c.exec(ctx, write, n); err != nil {
			return err
		}
		rows = rows[n:]
	}
	return nil
}
