package logtier

import (
	"context"

	"likectl/pkg/likes"
	"likectl/tiers/internal/splitledger"
)

// filtered is a database with a Bloom filter of its edges.
type filtered interface {
	Absent(ctx context.Context, edges []likes.Edge) []bool
}

var _ filtered = (*splitledger.Ledger)(nil)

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
