package logtier

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/near"
)

// filtered is a database with a Bloom filter of its edges.
type filtered interface {
	Absent(ctx context.Context, edges []likes.Edge) []bool
}

// absentDespite reports which edges a Bloom filter rules out after a read of them has failed. It
// returns nil if there was no failure or there is no filter.
func (s *Service) absentDespite(ctx context.Context, failure error, cluster int, edges []likes.Edge, of []int) []bool {
	c := &s.Clusters[cluster]
	f, ok := c.Database.(filtered)
	if failure == nil || !ok || !c.Guard.Up() || s.slots.Sure(cluster) != nil {
		return nil
	}
	return f.Absent(ctx, near.Pick(edges, of))
}
