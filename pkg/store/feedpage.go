package store

import (
	"context"

	"likectl/pkg/likes"
)

// This file describes reads of all counters of some items, for stores that index their rows by item.

// PageQuery asks for the counts of some items, and for one user's edges to some items. Either list may be empty.
type PageQuery struct {
	CountsOf, EdgesOf []likes.Item
	User              likes.UserID
	// SkipClocks lets the store leave the edges' clocks 0, if that is cheaper.
	SkipClocks bool
}

// PageResult holds the stored rows that a [PageQuery] asks for.
type PageResult struct {
	// Counts has the rows of each item in PageQuery.CountsOf. Results may share them.
	Counts [][]PageCount
	Edges  []PageEdge
}

// PageCount is one count of an item.
type PageCount struct {
	CountRow
	Counter likes.Counter
}

// PageEdge is a like or an unlike of the item PageQuery.EdgesOf[At].
type PageEdge struct {
	likes.Register
	Counter likes.Counter
	At      int
}

// PageReader is an optional interface of a store.
type PageReader interface {
	// IndexedByItem reports whether ReadPages has its indexes. Without them it scans whole tables.
	IndexedByItem(ctx context.Context) bool
	// ReadPages answers all queries from one snapshot.
	ReadPages(ctx context.Context, queries []*PageQuery, out []PageResult) error
}
