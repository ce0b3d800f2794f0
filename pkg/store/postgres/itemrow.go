package postgres

import (
	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
)

const (
	// itemColumns are the columns of an item after its key. Statements return them last, so that a new one moves no other.
	itemColumns = "owner_id, level, state, hide_counts, locked"

	// itemRowsSQL reads items as one branch of a union, whose other branches fix the order and the types of its columns.
	// The last is a number, because preloadSQL also has versions in it.
	itemRowsSQL = `
select i.* from unnest($1::smallint[], $2::bigint[]) as k(t, id) cross join lateral (
	select owner_id, item_type, item_id, level, state, hide_counts, locked::int::bigint from items where item_type = k.t and item_id = k.id offset 0) i`

	// itemIsRestricted matches the items that are not open to everybody. Level 1 is public and state 1 is live. It is
	// also the condition of the index items_restricted, which stores keep: another condition needs another index name.
	itemIsRestricted = "level <> 1 or state <> 1 or hide_counts or locked"
)

// decodeItem decodes itemColumns.
func decodeItem(item likes.Item, v [][]byte) visibility.Item {
	return visibility.Item{
		Item:       item,
		Owner:      likes.UserID(bigint(v[0])),
		Level:      visibility.Level(smallint(v[1])), //nolint:gosec // the value was stored from this type
		State:      visibility.State(smallint(v[2])), //nolint:gosec // the value was stored from this type
		HideCounts: boolean(v[3]),
		Locked:     boolean(v[4]),
	}
}

// decodeItemRow decodes a row of itemRowsSQL.
func decodeItemRow(v [][]byte) visibility.Item {
	item := likes.Item{Type: likes.ItemType(smallint(v[1])), ID: likes.ItemID(bigint(v[2]))}
	locked := v[6][7:] // the low byte of the number reads as a boolean
	return decodeItem(item, [][]byte{v[0], v[3], v[4], v[5], locked})
}
