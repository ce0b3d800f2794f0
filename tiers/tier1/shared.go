package tier1

import (
	"context"
	"runtime"

	"likectl/pkg/coalesce"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Concurrent requests share statements, since a statement costs as much as dozens of its rows.

const (
	maxSharedCounts = 4 * likes.MaxRead
	maxSharedPages  = 64
	// maxSharedEdges is the size of the largest page that shares a statement.
	maxSharedEdges = 400
)

// concurrentReads is how many statements of one kind may run before further requests are merged.
func concurrentReads() int { return max(1, runtime.GOMAXPROCS(0)/2) }

func sharedCounts(db Store) *coalesce.Reader[store.Key, store.CountRow] {
	return coalesce.New(concurrentReads(), maxSharedCounts, func(ctx context.Context, keys []store.Key, out []store.CountRow) error {
		return store.ReadCounts(ctx, db, keys, out)
	})
}

// sharedRegisters returns nil if the store cannot read for several users at once. Its keys are
// whole pages, because users have no edges in common.
func sharedRegisters(db Store) *coalesce.Reader[*[]likes.Edge, []likes.Register] {
	mixed, ok := db.(store.MixedReader)
	if !ok {
		return nil
	}
	return coalesce.New(concurrentReads(), maxSharedPages, func(ctx context.Context, pages []*[]likes.Edge, out [][]likes.Register) error {
		edges := make([]likes.Edge, 0, len(pages)*len(*pages[0]))
		for _, page := range pages {
			edges = append(edges, *page...)
		}
		rows := make([]likes.Register, len(edges))
		err := mixed.MixedRegisters(ctx, edges, rows)
		for i, page := range pages {
			out[i], rows = rows[:len(*page)], rows[len(*page):]
		}
		return err
	})
}

// readRegisters reads edges of one user.
func (s *Service) readRegisters(ctx context.Context, page []likes.Edge) ([]likes.Register, error) {
	if s.registers == nil || len(page) == 0 || len(page) > maxSharedEdges {
		rows := make([]likes.Register, len(page))
		return rows, store.ReadRegisters(ctx, s.store, page, rows)
	}
	var rows [1][]likes.Register
	err := s.registers.Read(ctx, []*[]likes.Edge{&page}, rows[:])
	return rows[0], err
}
