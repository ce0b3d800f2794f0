package store

import (
	"context"
	"math"

	"likectl/pkg/likes"
)

// Gone is the clock of a register that is deleted because its user is erased. Nothing is newer.
const Gone = likes.Clock(math.MaxInt64)

// Registers keeps edges apart from their counts, twice: by item and by user. It has no
// transactions. Every write is a replay under its own clock ([likes.Register.Replay]), so writes
// may be repeated, reordered or arrive late. Lists include unlikes.
//
// Errors are ErrUnavailable, or for writes ErrUncertain. All methods are safe for concurrent use.
type Registers interface {
	// Get reads registers from the copy by item; out[i] answers edges[i].
	Get(ctx context.Context, edges []likes.Edge, out []likes.Register) error
	// GetOfUser reads registers of one user from the copy by user.
	GetOfUser(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error
	// Put writes registers to both copies. One whose clock is [Gone] is deleted from the copy by
	// item only: the copy by user is the erasure's list of what is left to do.
	Put(ctx context.Context, rs []SlotEdge) error

	// ByItem returns up to limit registers of an item with user > after, by ascending user. It
	// may return fewer although there are more, but then at least one.
	ByItem(ctx context.Context, k Key, after likes.UserID, limit int) (rs []SlotEdge, more bool, err error)
	// ByUser returns up to limit registers of a user in the order of [Edges.LikedBy].
	ByUser(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]SlotEdge, error)
	// DropUser deletes for good what ByUser returns up to and including an item; with the zero
	// Item, all of the counter.
	DropUser(ctx context.Context, c likes.Counter, user likes.UserID, through likes.Item) error

	// Scan returns about limit registers, in no order. The first cursor is nil, and so is the one
	// after the last page.
	Scan(ctx context.Context, cursor []byte, limit int) (rs []SlotEdge, next []byte, err error)
	// ScanItems returns up to limit counters that have registers, in an order of its own, after
	// the last one of the call before. A counter may come once for each of its stripes, as
	// [Key.Shard] names them.
	ScanItems(ctx context.Context, after Key, limit int) ([]Key, error)

	// Ping checks that the store responds.
	Ping(ctx context.Context) error
}
