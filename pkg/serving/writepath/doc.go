// Package writepath groups concurrent mutations into a few durable
// transactions:
//
//	Apply → validate → lane by item → batch → fold → Store → results
//
// Mutations are batched (pkg/base/batch) and reduced to one write per edge or event (pkg/store/fold). New operations from
// clients, replays, and events such as views are batched separately. They follow different rules (see
// likes.Register), and a bulk import must not delay users.
//
// Each batcher has several write queues, called lanes. All operations on an item normally use the same lane. If an
// item overloads its lane, its edges are spread over all lanes, and each edge still uses a single lane. The number of
// lanes for new operations follows the time that their transactions take; see [batch.TimedWidth].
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
