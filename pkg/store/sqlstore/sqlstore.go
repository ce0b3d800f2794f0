// Package sqlstore declares everything that both SQL stores, Postgres and SQLite, can do.
//
// The interfaces through which tiers pass their databases are narrower, and cannot gain methods without breaking other
// programs. [Of] and [JoinedOf] widen them. The interfaces here are not meant to be implemented outside likectl.
package sqlstore

import (
	"context"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/listing"
	"likectl/pkg/slots"
	"likectl/pkg/store"
	"likectl/pkg/store/bulk"
	"likectl/pkg/store/clusters"
	"likectl/pkg/store/outbox"
	"likectl/pkg/store/registry"
	"likectl/pkg/visibility"
)

// Joined is one database, or several that are presented as one.
type Joined interface {
	clusters.DB
	store.Transfer
	bulk.Writer
	ids.Store
	visibility.RowSource
	visibility.Relations
}

// Database is one Postgres or SQLite database.
type Database interface {
	Joined
	clusters.Member
	store.Ledger
	store.EventLedger
	store.CountLedger
	store.Sampler
	listing.ByTime
	outbox.Store
	outbox.ListReader

	ScanEdges(ctx context.Context, after likes.Edge, limit int) (rs []store.SlotEdge, next likes.Edge, err error)
	DropEdges(context.Context) error
	DropEdgeCounts(context.Context) error
	PutItemMerge(ctx context.Context, from, into likes.Item, finished bool) (stored bool, err error)
	DeleteItemMerge(ctx context.Context, from likes.Item) error
	WalkUser(ctx context.Context, user likes.UserID, visit func([]likes.Edge) error) error
	MarkDirty(ctx context.Context, keys []store.CellKey) error
	EraseInJournal(ctx context.Context, user likes.UserID) error
	UsersEdges(ctx context.Context, users []likes.UserID, limit int, out [][]store.SlotEdge, erased []bool) error
	SyncViews(ctx context.Context, text ids.Text) error
	EraseDirty(ctx context.Context, user likes.UserID, evict func([]likes.Edge) error) error
}

// Shared is a database that several processes use. Only Postgres implements it.
type Shared interface {
	Database
	registry.Registry
	slots.Database
	store.SlotMaps
}

// SharedOf is like [Of], and panics unless db is the Postgres store, or embeds it.
func SharedOf(db any) Shared { return db.(Shared) } //nolint:forcetypeassert // see implementations_test.go

// Of returns all methods of a database. It panics unless db is one of the SQL stores, or embeds one.
func Of(db store.CountLedger) Database { return db.(Database) } //nolint:forcetypeassert // see implementations_test.go

// JoinedOf is like [Of], and also accepts a [clusters.Store].
func JoinedOf(all clusters.DB) Joined { return all.(Joined) } //nolint:forcetypeassert // see implementations_test.go
