package cassandra

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// UserEdges implements [store.UserEdges] with one read of the user's partition.
func (s *Store) UserEdges(ctx context.Context, user likes.UserID, limit int) ([]store.SlotEdge, error) {
	return s.query(ctx, "read a user's edges", registerColumns+"user_likes WHERE user_id = ? LIMIT ?", int64(user), limit)
}
