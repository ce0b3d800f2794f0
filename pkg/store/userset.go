package store

import (
	"context"

	"likectl/pkg/likes"
)

// UserSets reads all edges of a user at once.
type UserSets interface {
	// UserSet returns up to limit registers of a user, unlikes included, in any order.
	UserSet(ctx context.Context, c likes.Counter, user likes.UserID, limit int) ([]SlotEdge, error)
}
