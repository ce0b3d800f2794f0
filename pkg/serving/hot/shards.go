package hot

import (
	"context"

	"likectl/pkg/store"
)

// Shards manages hot counters that are spread over several rows and cache entries.
type Shards interface {
	// Sharded lists the counters that have shards.
	Sharded(ctx context.Context) ([]store.Shape, error)
	// Reshard splits a counter into shards or, if sharded is false, merges its shards.
	// It reports whether anything changed.
	Reshard(ctx context.Context, k store.Key, sharded bool) (changed bool, err error)
}
