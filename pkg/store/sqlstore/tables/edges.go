package tables

import (
	"context"
	"slices"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// EdgeScanner is an edge store that is read by cursor, as [store.Registers] is.
type EdgeScanner interface {
	Scan(ctx context.Context, cursor []byte, limit int) (rs []store.SlotEdge, next []byte, err error)
}

// WalkEdges scans the edges, starting at cursor. It calls f with each page and the cursor of the next page,
// which is nil at the end. It omits the deleted edges of erased users, and retries a read that fails.
func WalkEdges(ctx context.Context, s EdgeScanner, cursor []byte, limit int, f func(rs []store.SlotEdge, next []byte) error) error {
	for {
		var rs []store.SlotEdge
		var next []byte
		if err := retry.Do(ctx, func() (err error) { rs, next, err = s.Scan(ctx, cursor, limit); return err }); err != nil {
			return err
		}
		if err := f(slices.DeleteFunc(rs, func(r store.SlotEdge) bool { return r.Clock == store.Gone }), next); err != nil || next == nil {
			return err
		}
		cursor = next
	}
}

// Replay returns the mutation that copies an edge to another store, which derives its own counts.
func Replay(e store.SlotEdge) likes.Mutation {
	m := likes.Mutation{Op: likes.Clear, Cause: likes.ByImport, Edge: e.Edge, Fixed: min(e.Clock, likes.MaxClock)}
	if e.Liked {
		m.Op, m.LikedAt = likes.Set, e.LikedAt
	}
	return m
}

// Lookup calls get to read the state of each edge from another store, and then calls f with the edge and that
// state. It skips the edges of erased users.
func Lookup(ctx context.Context, rs []store.SlotEdge, get func([]likes.Edge, []store.EdgeAt) error, f func(r store.SlotEdge, has likes.Register)) error {
	for some := range slices.Chunk(rs, likes.MaxRead) {
		edges, has := Map(some, func(r store.SlotEdge) likes.Edge { return r.Edge }), make([]store.EdgeAt, len(some))
		if err := retry.Do(ctx, func() error { return get(edges, has) }); err != nil {
			return err
		}
		for i, r := range some {
			if !has[i].Erased {
				f(r, has[i].Register)
			}
		}
	}
	return nil
}

// Newer returns the edges in rs that would change another store if they were replayed there. It calls get to read the
// edges' current state from that store.
func Newer(ctx context.Context, rs []store.SlotEdge, get func([]likes.Edge, []store.EdgeAt) error) (newer []store.SlotEdge, err error) {
	err = Lookup(ctx, rs, get, func(r store.SlotEdge, has likes.Register) {
		if _, changes := has.Replay(r.Liked, min(r.Clock, likes.MaxClock), r.LikedAt); changes {
			newer = append(newer, r)
		}
	})
	return newer, err
}
