package tier3

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// EdgeStore reads the edges of a database that keeps them in a separate store, as from tier 4 on.
type EdgeStore interface {
	// EdgeStoreUp reports whether that store answers.
	EdgeStoreUp() bool
	// ReadByUser reads edges with one query for each user.
	ReadByUser(ctx context.Context, edges []likes.Edge, out []likes.Register) error
	// StoredEdges is like [store.Ledger.EdgesAt], without the counts.
	StoredEdges(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []store.EdgeAt) error
	// UpdateStored advances s, given the database's epoch and offsets.
	UpdateStored(ctx context.Context, s *store.StoredOffsets, epoch likes.Epoch, counted []int64) error
	// FlushEdge stores an edge that is only committed so far, so that lists include it.
	FlushEdge(ctx context.Context, e likes.Edge) error

	// HasFilter reports whether there is a Bloom filter of the edges.
	HasFilter() bool
	// Screen is like [store.Ledger.EdgesAt] for the edges that the filter rules out.
	Screen(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []store.ScreenedEdge) error
}

// filtered is a database with a Bloom filter of its edges.
type filtered interface {
	Absent(ctx context.Context, edges []likes.Edge) []bool
}

// screen is like edgesAt, for [EdgeStore.Screen].
func (s *Service) screen(ctx context.Context, database int, edges []likes.Edge, parts []int, out []store.ScreenedEdge) error {
	read := func(c *Database, ctx context.Context, topic string, edges []likes.Edge, parts []int, out []store.ScreenedEdge) error {
		return c.EdgeStore.Screen(ctx, topic, edges, parts, out)
	}
	return readAt(ctx, s, database, edges, parts, out, read,
		func(e likes.Edge) likes.Item { return e.Item }, func(r store.ScreenedEdge) likes.Epoch { return r.Count.Version.Epoch })
}
