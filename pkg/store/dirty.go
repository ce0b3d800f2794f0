package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
)

// Dirty is a transaction whose changes may not have reached the cache yet.
type Dirty struct {
	// ID identifies the row for [DirtyLog.Clean], and ranges from 1 to MaxDirtyID. It includes a number that changes
	// with each failover, so an ID from before a failover matches no row.
	ID int64
	// Keys lists the changed edges. Each edge implies that its item's count may have changed too. A count has its own key
	// in the list, with User 0, only if it changed while none of its edges did.
	Keys []CacheKey
}

// DirtyLog records which cache entries may be out of date, in the manner of a transactional outbox. Every transaction
// that may change counters or edges also inserts a "dirty row" that lists the affected keys. The row is deleted once the
// cache is updated.
//
// A crash, a stall or a lost reply can leave a row behind. A periodic scan finds such rows and corrects their cache
// entries. [Auditor.Repair] always inserts a row, so that manual changes to the database reach the cache too.
type DirtyLog interface {
	// Dirty returns up to limit rows that were inserted at least age ago, oldest
	// first.
	Dirty(ctx context.Context, age time.Duration, limit int) ([]Dirty, error)
	// State reads the current values for the given cache entries from one
	// snapshot; out[i] belongs to keys[i]. An unwritten key has value 0 and
	// version 0. An erased user's edge has value 0 and the maximum version, since
	// it can never be written again.
	State(ctx context.Context, keys []CacheKey, out []CacheValue) error
	// Clean deletes the dirty rows with the given ids. The deletion need not be durable: a row that reappears is merely
	// processed again.
	Clean(ctx context.Context, ids []int64) error
	// DirtyRows counts the dirty rows, and stops counting at limit. It also returns the age of the oldest row, or 0 if
	// there are no rows.
	DirtyRows(ctx context.Context, limit int) (rows int, oldest time.Duration, err error)
}

type passing struct{}

// Passing returns a context that lets database queries bypass this process's read queue. It is for work that has a
// connection reserved: an aggregator's lane, and the scan of dirty rows. Readers use the cache only if such work has
// finished recently. If it waited in the queue, they would stop using the cache, and the queue would grow further.
func Passing(ctx context.Context) context.Context { return context.WithValue(ctx, passing{}, true) }

// IsPassing says whether the context is from [Passing].
func IsPassing(ctx context.Context) bool { return ctx.Value(passing{}) != nil }

// MaxDirtyID is the largest [Dirty.ID]. It leaves the eight bits below the sign bit free, so that they can identify the
// store that a row came from.
const MaxDirtyID = 1<<55 - 1

// MaxDirty limits the dirty rows read or counted in one call.
const MaxDirty = 10_000

// CheckDirty returns ErrInvalid unless a limit is 1 to MaxDirty rows.
func CheckDirty(limit int) error {
	if limit < 1 || limit > MaxDirty {
		return likes.Errorf(likes.ErrInvalid, "%d rows of the log of dirty cells, want 1 to %d", limit, MaxDirty)
	}
	return nil
}
