// Package writepath groups concurrent mutations into a few durable
// transactions:
//
//	Apply → validate → lane by item → batch → fold → Store → results
//
// Mutations are batched (pkg/batch) and reduced to one write per edge or event (pkg/fold). There are separate
// batchers for new operations from clients, for replays, and for events such as views. This is because their rules
// differ (see likes.Register), and because a bulk import must not delay users. All operations on an edge share a
// write queue, called a lane. So do all operations on a counter, unless its item saturates the lane.
//
// Batches go to a [Store], which is the database or a tier's wrapper around it.
package writepath

import (
	"context"
	"time"

	"likectl/pkg/store"
)

// Store commits batches. Its methods behave as in [store.Edges] and
// [store.Tallies].
type Store interface {
	Commit(ctx context.Context, c store.Commit, out []store.Written) error
	Add(ctx context.Context, adds []store.Add, dirty *int64, out []store.Added) error
	Forget(ctx context.Context, before time.Time, limit int) (int, error)
}
