// Package pages describes reads of all counters of some items, for stores that index their rows by item.
package pages

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Query asks for the counts of some items, and for one user's edges to some items. Either list may be empty.
type Query struct {
	CountsOf, EdgesOf []likes.Item
	User              likes.UserID
}

// Result holds the stored rows that a [Query] asks for.
type Result struct {
	// Counts has the rows of each item in Query.CountsOf. Results may share them.
	Counts [][]Count
	Edges  []Edge
}

// Count is one count of an item.
type Count struct {
	store.CountRow
	Counter likes.Counter
}

// Edge is a like or an unlike of the item Query.EdgesOf[At].
type Edge struct {
	likes.Register
	Counter likes.Counter
	At      int
}

// Reader is an optional interface of a store.
type Reader interface {
	// IndexedByItem reports whether ReadPages has its indexes. Without them it scans whole tables.
	IndexedByItem(ctx context.Context) bool
	// ReadPages answers all queries from one snapshot.
	ReadPages(ctx context.Context, queries []*Query, out []Result) error
}
