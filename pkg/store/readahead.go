package store

import (
	"context"
	"fmt"
	"slices"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// This file speeds up scans in key order over a store that keeps its rows in another order.
//
// Postgres keeps likes in the order of time, so in a store larger than memory a scan by key costs a disk read for each like.
// An [EdgeScan] reads the table in sequence instead, has it sorted, and serves the same pages from the result. Its callers keep
// their positions, checkpoints and pace. Whenever it cannot go on, the store's ordinary methods take over at the same key.

// EdgeScan serves one pass over a store. Its pages may be from a snapshot as old as its first call, but have no user who was
// erased since. All calls should have the same context. It is not safe for concurrent use.
type EdgeScan interface {
	WalkEdges(ctx context.Context, after likes.Edge, limit int) (EdgePage, error)
	Audit(ctx context.Context, after Key, limit int) (Audit, error)
	// Close releases the snapshots.
	Close()
}

// ReadAheadStore is a store that can read ahead.
type ReadAheadStore interface {
	// ReadAhead returns a scan, or nil if the store is too small or too large to gain from one. Unless only is 0, the scan
	// may leave out all other counters.
	ReadAhead(ctx context.Context, only likes.Counter) EdgeScan
}

// BeginScan starts a scan of db. It returns nil unless db is a [ReadAheadStore] that offers one.
func BeginScan(ctx context.Context, db any, only likes.Counter) EdgeScan {
	if s, ok := db.(ReadAheadStore); ok {
		return s.ReadAhead(ctx, only)
	}
	return nil
}

// ScanEdges passes the liked edges to visit, page by page and in key order. The counter is 0 for all counters, and the item
// type is 0 for all types; a type needs a counter. ScanEdges retries during a short outage.
func ScanEdges(ctx context.Context, w Walker, counter likes.Counter, itemType likes.ItemType, visit func([]likes.Member) error) error {
	nextPage := w.WalkEdges
	if scan := BeginScan(ctx, w, counter); scan != nil {
		defer scan.Close()
		nextPage = scan.WalkEdges
	}
	beyond := func(e likes.Edge) bool {
		return (counter != 0 && e.Counter != counter) || (itemType != 0 && e.Item.Type != itemType)
	}

	after := likes.Edge{Counter: counter, Item: likes.Item{Type: itemType}}
	for {
		var page EdgePage
		err := retry.Do(ctx, func() (err error) {
			page, err = nextPage(ctx, after, MaxWalk)
			return err
		})
		if err != nil && after.User == 0 {
			return fmt.Errorf("read the first edges: %w", err)
		}
		if err != nil {
			return fmt.Errorf("read the edges after %v: %w", after, err)
		}

		members := slices.DeleteFunc(page.Members, func(m likes.Member) bool { return beyond(m.Edge) })
		if err := visit(members); err != nil {
			return err
		}
		if page.Next == (likes.Edge{}) || beyond(page.Next) {
			return nil
		}
		after = page.Next
	}
}
