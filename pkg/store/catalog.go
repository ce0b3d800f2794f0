package store

import (
	"context"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
)

// ItemChange is a partial update of an item. Zero and nil fields keep the
// stored value. A new item defaults to public, live and unlocked, with no owner and
// visible counts.
type ItemChange struct {
	Item       likes.Item
	Owner      *likes.UserID // a pointer to 0 removes the owner
	Level      visibility.Level
	State      visibility.State
	HideCounts *bool
	Locked     *bool
}

// Block denies a user access to one item, or to all items of another user.
type Block struct {
	// Blocker is the user who blocks, or 0 if Item is set.
	Blocker likes.UserID
	Item    likes.Item
	Blocked likes.UserID
}

// Follow is one user following another.
type Follow struct{ Follower, Followee likes.UserID }

// Totals holds the numbers of likes, views and so on that a user has given and received, by counter. Zeros are omitted.
type Totals struct {
	// Given holds the number of likes and saves that the user has made, excluding those on hidden and deleted items.
	Given map[likes.Counter]int64
	// Received holds the summed counts of the live items that the user owns. Items with hidden counts are summed in
	// ReceivedHidden instead. Otherwise a client could work out a hidden count from the change in Received.
	Received, ReceivedHidden map[likes.Counter]int64
}

// NewTotals returns empty totals.
func NewTotals() Totals {
	return Totals{
		Given: make(map[likes.Counter]int64), Received: make(map[likes.Counter]int64), ReceivedHidden: make(map[likes.Counter]int64),
	}
}

// Owner has the reads of items that [Catalog.Totals] needs when edges and counters are spread over several stores.
type Owner interface {
	// CountNotLive returns how many of up to [likes.MaxPage] distinct items are hidden or deleted.
	CountNotLive(ctx context.Context, items []likes.Item) (int64, error)
	// Owned returns up to limit live items of a user, ordered by (type, id) and
	// starting after the given item. Pass the zero Item for the first page.
	Owned(ctx context.Context, owner likes.UserID, after likes.Item, limit int) ([]visibility.Item, error)
}

// Catalog stores items, blocks and follows. All methods are idempotent, safe for concurrent use, and durable on return.
// The result named changed reports whether the row was modified. The last concurrent write to a row wins.
//
// Errors are as for [Edges]. In addition, a method returns ErrInvalid for an id that is not positive, an unknown level or
// state, or a user who blocks or follows themselves. It also returns ErrInvalid for more than [likes.MaxRead] items or
// [likes.MaxPage] users. It returns ErrErased if a row would refer to an erased user ([Users]). After either error,
// nothing has changed.
type Catalog interface {
	// PutItem creates or updates an item and returns its new state.
	PutItem(ctx context.Context, c ItemChange) (now visibility.Item, changed bool, err error)
	// PutBlock adds the block if on is true, and removes it otherwise.
	PutBlock(ctx context.Context, b Block, on bool) (changed bool, err error)
	// PutFollow adds the follow if on is true, and removes it otherwise.
	PutFollow(ctx context.Context, f Follow, on bool) (changed bool, err error)

	// Facts loads each item's visibility settings and the viewer's relation to the item's owner, in one query and
	// snapshot. Viewer 0 is anonymous. Facts always performs every lookup, so that the response time does not reveal
	// whether an item is forbidden or missing.
	Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []visibility.Facts) error
	// Restricts reports whether any item is registered or any user is blocked from an item. If it returns false, all
	// items are public and callers may skip Facts. Blocks between users do not matter then: they apply only to items with
	// an owner, and only registered items have owners.
	Restricts(ctx context.Context) (bool, error)
	// Blocked sets out[i] to true if users[i] blocks the viewer or is blocked by the viewer.
	Blocked(ctx context.Context, viewer likes.UserID, users []likes.UserID, out []bool) error
	// Totals adds up the likes and other counts that the user has given and received. It reads one snapshot.
	Totals(ctx context.Context, user likes.UserID) (Totals, error)
}
