package store

import (
	"bytes"
	"cmp"
	"context"
)

type repeated struct{}

// Repeated returns a context that tells [Cells.Get] that the same counters will be read again soon. Get may then keep
// the values in memory and subscribe to invalidations, instead of fetching them each time. The results are the same,
// except that a value may be served for a minute after it has expired. likectl's own stores ignore the hint.
//
// Deprecated: pass the context unchanged.
func Repeated(ctx context.Context) context.Context { return context.WithValue(ctx, repeated{}, true) }

// IsRepeated says whether the context is from [Repeated].
//
// Deprecated: likectl no longer sets the hint, so assume false.
func IsRepeated(ctx context.Context) bool { return ctx.Value(repeated{}) != nil }

// EdgeQuerier is a [Ledger] that can leave out counts which its caller has cached.
//
// Deprecated: use [Ledger.EdgesAt].
type EdgeQuerier interface {
	// QueryEdges is like [Ledger.EdgesAt], but may skip an item's count and set [EdgeAt.NoCount] instead. It does so if
	// every query for the item has Cached set and none of the queried edges is stored.
	QueryEdges(ctx context.Context, topic string, queries []EdgeQuery, partitions []int, out []EdgeAt) error
}

// CompareEvents is the scan order of events: by event id, then by counter.
//
// Deprecated: compare Event, then Key.
func CompareEvents(a, b Add) int {
	return cmp.Or(bytes.Compare(a.Event[:], b.Event[:]), a.Key.Compare(b.Key))
}
