package tables

import "context"

// EstimateScan returns about how many rows [WalkEdges] would read, or 0 if the store cannot tell.
func EstimateScan(ctx context.Context, s EdgeScanner) int64 {
	sampler, ok := s.(interface {
		EstimateRows(context.Context) (int64, error)
	})
	if !ok {
		return 0
	}
	rows, _ := sampler.EstimateRows(ctx) // the scan reports a store that cannot be read
	return rows
}
