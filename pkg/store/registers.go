package store

import (
	"context"
	"math"

	"likectl/pkg/likes"
)

// Gone is the clock of a register that is deleted because its user is erased. It is the highest clock, so no write can
// replace it.
const Gone = likes.Clock(math.MaxInt64)

// Registers stores edges separately from their counts, in two tables: by item and by user. It has no transactions.
// Every write is a replay ([likes.Register.Replay]), so writes may be repeated, reordered or delayed. Methods that list
// edges also return the unliked ones.
//
// Errors are ErrUnavailable, or ErrUncertain for writes. All methods are safe
// for concurrent use.
type Registers interface {
	// Get reads registers from the by-item table. out[i] belongs to edges[i].
	Get(ctx context.Context, edges []likes.Edge, out []likes.Register) error
	// GetOfUser reads one user's registers from the by-user table.
	GetOfUser(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error
	// Put writes registers to both tables. A register with the clock [Gone] belongs to an erased user, and is deleted
	// instead. Put deletes it only from the by-item table, because the erasure reads the by-user table to find its
	// remaining work. DropUser deletes from that table.
	//
	// A caller that knows the stored state of each edge passes it as old, which may spare the store a read.
	Put(ctx context.Context, rs []SlotEdge, old ...likes.Register) error

	// ByItem returns up to limit registers of an item with user > after, by ascending user. A page may be short even if
	// more registers follow, but it is never empty in that case.
	ByItem(ctx context.Context, k Key, after likes.UserID, limit int) (rs []SlotEdge, more bool, err error)
	// LatestLikers behaves like [Edges.LatestLikers], and so omits the unliked edges.
	LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error)
	// ByUser returns up to limit registers of a user in the order of [Edges.LikedBy].
	ByUser(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]SlotEdge, error)
	// DropUser deletes the user's registers of counter c, in ByUser order, up to and including the given
	// item. Pass the zero Item to delete all of them. newest is the highest clock among them. The deletion may hide
	// later writes to that range from the by-user table, but none with a higher clock.
	DropUser(ctx context.Context, c likes.Counter, user likes.UserID, through likes.Item, newest likes.Clock) error
	// DropHidden deletes the likes of an erased user's edge that only LatestLikers returns, and reports whether there
	// were any. They were written after the edge's deletion, which hides them from the other methods.
	DropHidden(ctx context.Context, e likes.Edge) (found bool, err error)

	// Scan returns a page of about limit registers, in no particular order. Pass a nil cursor for the first page. The
	// returned cursor is nil after the last page.
	Scan(ctx context.Context, cursor []byte, limit int) (rs []SlotEdge, next []byte, err error)
	// ScanItems returns up to limit counters that have registers, in a
	// store-specific order. Pass the last key of the previous page as after. A
	// counter may appear once per stripe; see [Key.Shard].
	ScanItems(ctx context.Context, after Key, limit int) ([]Key, error)

	// Ping checks that the store responds.
	Ping(ctx context.Context) error
}

// ScreenedEdge is an edge that a Bloom filter was asked about. If MayExist is set, it must be read with [Ledger.EdgesAt].
type ScreenedEdge struct {
	EdgeAt
	MayExist bool
}

// StoredOffsets follows how far the edge store has the log. That may be one window less than the database has counted.
type StoredOffsets struct {
	// Next holds, for each partition, an offset below which the edge store has every write.
	Next []int64
	// Epoch and Counted are the database's epoch and offsets at the last update.
	Epoch   likes.Epoch
	Counted []int64
}
