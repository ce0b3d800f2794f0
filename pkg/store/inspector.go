package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
)

// Inspector lets an import compare its rows with the stored edges. A call takes up to [likes.MaxApply] edges.
type Inspector interface {
	// FollowMerges returns the edges that have taken the place of the given ones, whose users or items may be merged.
	FollowMerges(ctx context.Context, edges []likes.Edge) ([]likes.Edge, error)
	// StoredEdges reads edges from the store itself, with their tombstones. It sets only Register and Erased.
	StoredEdges(ctx context.Context, edges []likes.Edge) ([]EdgeAt, error)
	// Now is [Edges.Now].
	Now(ctx context.Context) (time.Time, error)
}
