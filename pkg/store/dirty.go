package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
)

// Dirty is a transaction whose changes may not have reached the cache yet.
type Dirty struct {
	// ID identifies the row for [DirtyLog.Clean], from 1 to MaxDirtyID. It
	// encodes the store's history, so it matches no row after a failover.
	ID int64
	// Keys are the changed edges, plus counters (User 0) that changed without an
	// edge. Each edge implies its item's counter.
	Keys []CellKey
}

// DirtyLog is the transactional outbox of a store with a cache in front. Every
// transaction that may change a counter or an edge also inserts a row that
// lists them. The row is deleted once the cache is updated. After a crash,
// stall or lost reply, a wrong cache entry therefore lasts only until the next
// scan of these rows. A repair ([Auditor]) always inserts a row, so that manual
// changes reach the cache too.
type DirtyLog interface {
	// Dirty returns up to limit rows that were inserted at least age ago, oldest
	// first.
	Dirty(ctx context.Context, age time.Duration, limit int) ([]Dirty, error)
	// State reads the current values for the given cache entries from one
	// snapshot; out[i] belongs to keys[i]. An unwritten key has value 0 and
	// version 0. An erased user's edge has value 0 and the maximum version, since
	// it can never be written again.
	State(ctx context.Context, keys []CellKey, out []CellValue) error
	// Clean deletes rows. It need not be durable: a row that reappears is merely
	// processed again.
	Clean(ctx context.Context, ids []int64) error
	// DirtyRows returns how many rows there are, counted up to limit, and the age
	// of the oldest one, 0 if there is none.
	DirtyRows(ctx context.Context, limit int) (rows int, oldest time.Duration, err error)
}

type passing struct{}

// Passing returns a context whose reads skip this process's queue. It is for
// the scan of the dirty rows, which runs one at a time. The cache is usable
// only after a recent scan, so a scan queued behind cache misses would cause
// further misses.
func Passing(ctx context.Context) context.Context { return context.WithValue(ctx, passing{}, true) }

// IsPassing says whether the context is from [Passing].
func IsPassing(ctx context.Context) bool { return ctx.Value(passing{}) != nil }

// MaxDirtyID reserves the eight bits below the sign for the number of the store
// that a row came from.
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
