// Package readahead speeds up scans in key order over a store that keeps its rows in another order.
//
// Postgres keeps likes in the order of time, so in a store larger than memory a scan by key costs a disk read for each like.
// A [Scan] reads the table in sequence instead, has it sorted, and serves the same pages from the result. Its callers keep
// their positions, checkpoints and pace. Whenever it cannot go on, the store's ordinary methods take over at the same key.
package readahead

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Scan serves one pass over a store. Its pages may be from a snapshot as old as its first call, but have no user who was
// erased since. All calls should have the same context. It is not safe for concurrent use.
type Scan interface {
	WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error)
	Audit(ctx context.Context, after store.Key, limit int) (store.Audit, error)
	// Close releases the snapshots.
	Close()
}

// Store is a store that can read ahead.
type Store interface {
	// ReadAhead returns a scan, or nil if the store is too small or too large to gain from one. Unless only is 0, the scan
	// may leave out all other counters.
	ReadAhead(ctx context.Context, only likes.Counter) Scan
}

// Begin starts a scan of db. It returns nil unless db is a [Store] that offers one.
func Begin(ctx context.Context, db any, only likes.Counter) Scan {
	if s, ok := db.(Store); ok {
		return s.ReadAhead(ctx, only)
	}
	return nil
}
