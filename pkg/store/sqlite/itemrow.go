package sqlite

import (
	"database/sql/driver"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
)

const (
	// itemColumns are the columns of an item after its key. Statements return them last, so that a new one moves no other.
	itemColumns = "owner_id, level, state, hide_counts, locked"

	// intoItems takes the rows of bindItemRow, and replaceItem sets all their columns after a conflict.
	intoItems   = "INTO items (item_type, item_id, " + itemColumns + ") VALUES {(?,?,?,?,?,?,?)}"
	replaceItem = "(" + itemColumns + ") = (excluded.owner_id, excluded.level, excluded.state, excluded.hide_counts, excluded.locked)"

	// itemIsRestricted matches the items that are not open to everybody. Level 1 is public and state 1 is live.
	itemIsRestricted = "level <> 1 OR state <> 1 OR hide_counts OR locked"
)

// bindItemRow binds an item's key and itemColumns.
func (c *conn) bindItemRow(r visibility.Item) {
	c.bindItem(r.Item)
	c.bind(int64(r.Owner), int64(r.Level), int64(r.State), number01(r.HideCounts), number01(r.Locked))
}

// decodeItem decodes itemColumns.
func decodeItem(item likes.Item, v []driver.Value) visibility.Item {
	return visibility.Item{
		Item:       item,
		Owner:      likes.UserID(number(v[0])),
		Level:      visibility.Level(number(v[1])), //nolint:gosec // the value was stored from this type
		State:      visibility.State(number(v[2])), //nolint:gosec // the value was stored from this type
		HideCounts: number(v[3]) != 0,
		Locked:     number(v[4]) != 0,
	}
}
