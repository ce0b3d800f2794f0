package tier2

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
)

// Primary is the source of truth. It must write dirty rows
// (postgres.Config.Cached), or any fault would leave the cache wrong.
type Primary interface {
	store.Edges
	store.Tallies
	store.DirtyLog
}

// Replica serves reads while the primary is down. Its methods behave as in
// [store.Edges].
type Replica interface {
	listing.Database
	Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error
	Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error
}
