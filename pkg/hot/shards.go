package hot

import (
	"context"

	"likectl/pkg/store"
)

// Shards are the hot counters of a tier that spreads them over several rows and cache entries.
type Shards interface {
	// Sharded lists the counters that have shards.
	Sharded(ctx context.Context) ([]store.Shape, error)
	// Reshard promotes a counter to shards, or folds it, and says whether it was not so before.
	Reshard(ctx context.Context, k store.Key, sharded bool) (changed bool, err error)
}
