package tier5

import (
	"context"

	"likectl/pkg/store"
)

// Counting configures the aggregator that applies a region's log while the region joins; see [Stores.StartCounting].
type Counting struct {
	// Log is read instead of [Stores.Log].
	Log store.Log
	// Allowed is asked around each renewal of the leases. While it returns false, the aggregator holds none.
	Allowed func(context.Context) (bool, error)
	// Failed receives the errors after which the aggregator tries again. It may be called concurrently.
	Failed func(error)
}
