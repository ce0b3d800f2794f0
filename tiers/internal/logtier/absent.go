package logtier

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/tiers/internal/splitledger"
)

// filtered is a database with a Bloom filter of its edges.
type filtered interface {
	Absent(ctx context.Context, edges []likes.Edge) []bool
}

// splitOf returns a database whose edges are in an edge store, or nil at tier 3.
func splitOf(db Database) *splitledger.Ledger {
	l, _ := db.(*splitledger.Ledger)
	return l
}

// screen is like edgesAt, for [splitledger.Ledger.Screen].
func (s *Service) screen(ctx context.Context, cluster int, edges []likes.Edge, parts []int, out []splitledger.Screened) error {
	read := func(db Database, ctx context.Context, topic string, edges []likes.Edge, parts []int, out []splitledger.Screened) error {
		return splitOf(db).Screen(ctx, topic, edges, parts, out)
	}
	return readAt(ctx, s, cluster, edges, parts, out, read,
		func(e likes.Edge) likes.Item { return e.Item }, func(r splitledger.Screened) likes.Epoch { return r.Count.Version.Epoch })
}

// absentDespite is the fallback for a failed read of edges. For each selected edge, it reports whether a Bloom filter
// proves that the edge does not exist. It returns nil if failure is nil or no filter can be used.
func (s *Service) absentDespite(ctx context.Context, failure error, cluster int, edges []likes.Edge, of []int) []bool {
	c := &s.Clusters[cluster]
	f, ok := c.Database.(filtered)
	if failure == nil || !ok || !c.Guard.Up() || s.slots.Sure(cluster) != nil {
		return nil
	}
	return f.Absent(ctx, near.Pick(edges, of))
}
