package tier2

import (
	"likectl/pkg/store"
)

// counterCell is the cell of an item's counter.
func counterCell(k store.Key) store.CellKey {
	return store.CellKey{Counter: k.Counter, Item: k.Item}
}
