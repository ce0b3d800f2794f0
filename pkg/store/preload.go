package store

import (
	"context"

	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// PreloadQuery asks for the rows that some pages lack.
type PreloadQuery struct {
	Names []int64
	visibility.RowQuery
	// Counters are read for each item in Counted.
	Counters []likes.Counter
	Counted  []*PreloadItem
	// Topic is set from tier 3 on, and Striped from tier 4 on. They decide where counts and their versions are stored.
	Topic   string
	Striped bool
}

// PreloadItem is an item whose counts are wanted.
type PreloadItem struct {
	likes.Item
	Database, Partition int
	// Values receives the counts, in the order of PreloadQuery.Counters. It is set to nil if they could not be read.
	Values []CacheValue
}

// PreloadRows holds the text ids and catalog rows that exist, in any order.
type PreloadRows struct {
	Names []ids.Entry
	Items []visibility.Item
	Ties  []visibility.Tie
}

// Preloader is a store that answers a query with one statement for each database.
type Preloader interface {
	Preload(ctx context.Context, q PreloadQuery) (PreloadRows, error)
}
