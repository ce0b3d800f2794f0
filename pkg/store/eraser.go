package store

import (
	"context"

	"likectl/pkg/likes"
)

// Eraser is the part of [Users] that erasures and merges of users need.
type Eraser interface {
	BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error
	StepErase(ctx context.Context, user likes.UserID, limit int) (Erasure, error)
	Erasure(ctx context.Context, user likes.UserID) (Erasure, bool, error)
	Unfinished(ctx context.Context, limit int) ([]likes.UserID, error)
	Remains(ctx context.Context, user likes.UserID) (Remains, error)
}
