package outbox

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// ListReader has the queries of the top lists (pkg/changes/toplists) that a [tables.Reader] cannot make. Days count from 1970.
type ListReader interface {
	// SumDays returns each key's sum in [tables.TopDays] from the first to the last day, inclusive.
	SumDays(ctx context.Context, keys []store.Key, first, last int64) ([]int64, error)
	// ScanDays returns up to limit keys of [tables.TopDays] that follow a row, ordered by day, up to the last day.
	ScanDays(ctx context.Context, after tables.Row, last int64, limit int) ([]tables.Row, error)
	// InTopic returns up to limit items of a topic that follow an item and have its type, in id order.
	InTopic(ctx context.Context, topic string, after likes.Item, limit int) ([]likes.ItemID, error)
}
