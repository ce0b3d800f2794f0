package tables

import (
	"context"
	"time"

	"likectl/pkg/likes"
)

// RecentKey records that a row was written.
type RecentKey struct {
	// At is the time by the database's clock. At and ID order the keys of a table.
	At  time.Time
	ID  int64
	Key Row
	// User is set for a key of [Erasures], if the row named the user.
	User likes.UserID
}

// Kept says which keys a [Recent] store has. Its times are by the database's clock.
type Kept struct {
	// Began is when the store began to keep keys without a break. It has those of all writes from Since on. Both are zero
	// if it keeps none.
	Began, Since time.Time
	Now          time.Time
}

// Recent is a store that can keep the keys of recently written rows. Triggers record them, so unlike a [Feed] they include
// every writer: a copier, an earlier release, or SQL. Of [Erasures], only new rows are recorded. Only Postgres implements it.
type Recent interface {
	// KeepKeys records the writes to the tables for the given time. Call it again before that has passed.
	KeepKeys(ctx context.Context, tables []*Table, life time.Duration) error
	// StopKeepingKeys ends the recording, and deletes all keys.
	StopKeepingKeys(ctx context.Context) error
	// KeptKeys says which keys of the tables are kept.
	KeptKeys(ctx context.Context, tables []*Table) (Kept, error)
	// RecentKeys returns up to limit keys that follow a key and are from before a time, in order. A row may be named repeatedly.
	RecentKeys(ctx context.Context, t *Table, after RecentKey, before time.Time, limit int) ([]RecentKey, error)
	// AddKeys records rows as if they were written now.
	AddKeys(ctx context.Context, t *Table, rows []Row) error
	// DropKeys deletes the keys of the tables from before a time.
	DropKeys(ctx context.Context, tables []*Table, before time.Time) error
	// EraseKeys deletes the keys that name a user, except that of the text id, which outlasts an erasure.
	EraseKeys(ctx context.Context, user likes.UserID) error
}
