package store

import (
	"context"

	"likectl/pkg/likes"
)

// UserEdges reads all edges of one user in a single call, whichever counter they belong to.
type UserEdges interface {
	// UserEdges returns up to limit registers, unlikes included, in any order.
	UserEdges(ctx context.Context, user likes.UserID, limit int) ([]SlotEdge, error)
}

// SetSource is a database whose users' edges can be kept in a [SetCache].
type SetSource interface {
	UserEdges
	// SetGeneration returns a positive number that changes whenever entries of the [SetCache] may have become stale.
	// That happens when a process deletes [DirtyLog] rows but does not drop the entries of the users named in those
	// rows. Earlier releases of likectl behave that way. It also happens when a count is repaired, since edges may have
	// been edited by hand. The number is at least the time of the last such event, in Unix microseconds.
	SetGeneration(ctx context.Context) (int64, error)
}

// CachedSet is the result of reading a user's entry in a [SetCache]. Data is empty if the user has no entry.
type CachedSet struct {
	Data string
	Err  error
}

// SetCache is a shared cache with one opaque entry per user. As in [SharedCache], entries and leases do not survive a
// failover. All methods are safe for concurrent use and return results in the order of their arguments.
type SetCache interface {
	GetSets(ctx context.Context, users []likes.UserID, out []CachedSet)
	// LeaseSet replaces a user's entry by a lease.
	LeaseSet(ctx context.Context, user likes.UserID, lease LeaseID) error
	// PutSet stores a user's entry, provided that the lease taken with LeaseSet is still in place.
	PutSet(ctx context.Context, user likes.UserID, lease LeaseID, data string) error
	// DropSets removes entries and leases.
	DropSets(ctx context.Context, users []likes.UserID, out []error)
}
