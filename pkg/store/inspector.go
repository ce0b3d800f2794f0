package store

import (
	"context"
	"maps"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// Inspector lets an import compare its rows with the stored edges. A call takes up to [likes.MaxApply] edges or items.
type Inspector interface {
	DeletionReader
	// FollowMerges returns the edges that take the place of the given ones, whose users or items may be merged. It
	// includes the merges that have only begun.
	FollowMerges(ctx context.Context, edges []likes.Edge) ([]likes.Edge, error)
	// StoredEdges reads edges from the store itself, with their tombstones. It sets only Register and Erased.
	StoredEdges(ctx context.Context, edges []likes.Edge) ([]EdgeAt, error)
	// Now is [Edges.Now].
	Now(ctx context.Context) (time.Time, error)
}

// Deletion says whether an item is or has been deleted. It is zero for other items.
type Deletion int

// The states of an item that has been deleted.
const (
	Deleted Deletion = iota + 1
	Restored
)

// DeletionReader finds deleted items.
type DeletionReader interface {
	// Deletions returns the state of each of up to [likes.MaxApply] items.
	Deletions(ctx context.Context, items []likes.Item) ([]Deletion, error)
}

// DeletionsOf returns the state of any number of items, which may repeat. It retries during a short outage.
func DeletionsOf(ctx context.Context, r DeletionReader, items []likes.Item) (map[likes.Item]Deletion, error) {
	all := map[likes.Item]Deletion{}
	for _, item := range items {
		all[item] = 0
	}

	for some := range slices.Chunk(slices.Collect(maps.Keys(all)), likes.MaxApply) {
		err := retry.Do(ctx, func() error {
			states, err := r.Deletions(ctx, some)
			for n, state := range states {
				all[some[n]] = state
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}
