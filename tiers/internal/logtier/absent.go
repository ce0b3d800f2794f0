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
