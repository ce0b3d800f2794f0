package tables

import (
	"context"

	"likectl/pkg/store"
)

// Page is how many rows are read or written at once.
const Page = 2000

// Reader reads rows.
type Reader interface {
	// Scan returns up to limit rows in key order, beginning after a key, or at the start if after is nil.
	Scan(ctx context.Context, t *Table, after *Row, limit int) ([]Row, error)
	// Get returns the rows that exist for distinct keys, in any order.
	Get(ctx context.Context, t *Table, keys []Row) ([]Row, error)
}

// Batch holds the writes to one table. Its keys are distinct.
type Batch struct {
	Table       *Table
	Put, Delete []Row
	// SkipErased makes [Store.Write] pass Put through [WithoutErased]. No erasure can finish between that check and the
	// commit.
	SkipErased bool
	// Owned makes a write to a [Spreadable] table safe while its rows move. [Store.Write] then returns [ErrElsewhere]
	// unless the database owns the rows, and a [LayoutStore]'s [Feed] records the write.
	Owned bool
}

// Closed is the name of the note ([Store.SetNote]) that takes a store out of service. The note's text gives the reason
// and the remedy. Servers and commands refuse to open a closed store. If a [Feed] follows a table of a closed store, only
// [Store.Write] can change that table.
const Closed = "closed"

// Store gives row-level access to a SQL store. It creates the tables for notes and changes on first use.
type Store interface {
	Reader
	Feed
	// Snapshot calls f with a reader on a consistent snapshot.
	Snapshot(ctx context.Context, f func(Reader) error) error
	// Estimate returns about how many rows a table has.
	Estimate(ctx context.Context, t *Table) (int64, error)
	// Write applies the batches in one transaction. It updates neither counts nor caches, and the [Feed] does not
	// record these writes.
	Write(ctx context.Context, batches ...Batch) error
	// WriteIf is like Write, but writes only if a note has the given text.
	WriteIf(ctx context.Context, note, text string, batches ...Batch) (written bool, err error)

	// HashKey returns the key with which the ids of erased users are hashed.
	HashKey(ctx context.Context) (store.UserHashKey, error)
	// Adopt prepares an offline store to receive another store's rows. It sets the key with which the ids of erased users
	// are hashed. It also gives the store a higher epoch than any store created earlier. A cache may still hold counts
	// from such a store, and the higher epoch makes readers ignore them.
	Adopt(ctx context.Context, key store.UserHashKey) error

	// Note returns the text that SetNote stored under name, or "" if there is none.
	Note(ctx context.Context, name string) (string, error)
	// SetNote stores a named text; "" removes it. Setting [Closed] waits for running writes.
	SetNote(ctx context.Context, name, text string) error
}

// Change records that the row with the given key was inserted, updated or deleted.
type Change struct {
	ID    int64
	Table *Table
	Key   Row
}

// Feed uses triggers to record the keys of changed rows. Each consumer, called a follower, has its own list of
// changes. A change stays in the list until the follower acknowledges it.
type Feed interface {
	// Follow starts recording changes to the given tables. Every change that commits after Follow returns is
	// recorded. It is safe to call again.
	Follow(ctx context.Context, follower string, tables []*Table) error
	// Unfollow deletes the changes recorded for a consumer of the feed. It also drops the triggers that no other consumer needs.
	Unfollow(ctx context.Context, follower string) error
	// Changes returns up to limit unacknowledged changes that follow the given id, in id order. A change with a lower id
	// may commit later, so each new scan of the changes must start again from id 0.
	Changes(ctx context.Context, follower string, after int64, limit int) ([]Change, error)
	// Acknowledge removes the changes that one call of Changes returned.
	Acknowledge(ctx context.Context, follower string, ids []int64) error
}

// Walk calls f with every page of a table.
func Walk(ctx context.Context, r Reader, t *Table, f func([]Row) error) error {
	for after := (*Row)(nil); ; {
		rows, err := r.Scan(ctx, t, after, Page)
		if err != nil || len(rows) == 0 {
			return err
		}
		last := rows[len(rows)-1]
		if err := f(rows); err != nil || len(rows) < Page {
			return err
		}
		after = &last
	}
}

// FirstUsed returns the first table that has a row, or nil. Item and counter types do not count:
// every server registers them when it starts.
func FirstUsed(ctx context.Context, r Reader) (*Table, error) {
	for _, t := range append([]*Table{Edges}, All()...) {
		if t == ItemTypes || t == CounterTypes {
			continue
		}
		if rows, err := r.Scan(ctx, t, nil, 1); err != nil || len(rows) > 0 {
			return t, err
		}
	}
	return nil, nil
}

// RestoredBesideLog names the note with the time of a backup that was restored beside its store's embedded log.
const RestoredBesideLog = "restored beside its log"
