// Package sqlstore declares what the two SQL stores, Postgres and SQLite, can do.
package sqlstore

import (
	"context"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore/outbox"
)

// Joined is one database, or several that are presented as one.
type Joined interface {
	multidb.DB
	store.Transfer
	store.CatalogWriter
	ids.Store
	visibility.RowSource
	visibility.Relations
}

// Database is one Postgres or SQLite database.
type Database interface {
	multidb.Member
	store.Ledger
	store.EventLedger
	store.CountLedger
	store.SetSource
	store.MixedReader
	outbox.Store
	outbox.ListReader

	ScanEdges(ctx context.Context, after likes.Edge, limit int) (rs []store.SlotEdge, next likes.Edge, err error)
	DropEdges(context.Context) error
	DropEdgeCounts(context.Context) error
	PutItemMerge(ctx context.Context, from, into likes.Item, finished bool) (stored bool, err error)
	DeleteItemMerge(ctx context.Context, from likes.Item) error
	WalkUser(ctx context.Context, user likes.UserID, visit func([]likes.Edge) error) error
	MarkDirty(ctx context.Context, keys []store.CacheKey) error
	OutdateEdges(ctx context.Context) error
	EraseInJournal(ctx context.Context, user likes.UserID) error
	UsersEdges(ctx context.Context, users []likes.UserID, limit int, out [][]store.SlotEdge, erased []bool) error
	SyncViews(ctx context.Context, text ids.Text) error
	ViewDependents(ctx context.Context) ([]string, error)
	EraseDirty(ctx context.Context, user likes.UserID, evict func([]likes.Edge) error) error
}

// Shared is a database that several processes use. Only Postgres implements it.
type Shared interface {
	Database
	store.MigrationRegistry
	slots.Database
	store.SlotMover
	store.TopicTurns
	store.Preloader

	JournalPolls() *journal.History
	LacksConnections() bool
	Standing(ctx context.Context) (postgres.Standing, error)
	OldestSnapshot(ctx context.Context) (time.Duration, error)
	OutdateCache(ctx context.Context) error
	Spread(ctx context.Context, topic string) (bool, error)
	Restarts(ctx context.Context, topic string, epoch likes.Epoch) (map[likes.Epoch]map[int]int64, error)
	ClearRedos(ctx context.Context, topic string, of []store.PartitionLease) (cleared []store.PartitionLease, err error)
}

// AsShared returns a Postgres database with all its methods, and nil for SQLite.
func AsShared(db Database) Shared {
	shared, _ := db.(Shared)
	return shared
}

var _ Shared = (*postgres.Store)(nil)
