// Package abilities finds out what a database can do beyond the released interfaces, which cannot gain methods.
//
// A wrapper that embeds one of those interfaces hides all other methods. So package tiers calls [Of] on the database as
// it was opened, and passes the result on beside any wrapper.
package abilities

import (
	"context"
	"time"

	"likectl/pkg/journal"
	"likectl/pkg/likes"
	"likectl/pkg/preload"
	"likectl/pkg/store"
	"likectl/pkg/store/outbox"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/recount"
)

// SQL is a database that can report edits which bypass the log to the caches and the change feed. Both SQL stores can.
type SQL interface {
	outbox.Store
	SetGeneration(ctx context.Context) (int64, error)
	OutdateEdges(ctx context.Context) error
	MarkDirty(ctx context.Context, keys []store.CellKey) error
}

// Server is a database that several processes share, and that may restart or have a replica. Only Postgres is one.
type Server interface {
	JournalPolls() *journal.History
	Standing(ctx context.Context) (postgres.Standing, error)
	OldestSnapshot(ctx context.Context) (time.Duration, error)
	OutdateCache(ctx context.Context) error
	Spread(ctx context.Context, topic string) (bool, error)
	Restarts(ctx context.Context, topic string, epoch likes.Epoch) (map[likes.Epoch]map[int]int64, error)
	ClearRedos(ctx context.Context, topic string, of []store.Share) (cleared []store.Share, err error)
}

// Database has one database's abilities. A field is nil if the database lacks that ability.
type Database struct {
	// Both SQL stores have these.
	SQL  SQL
	Sets store.SetSource

	// Only Postgres has these.
	Server   Server
	Pages    preload.Source
	Moves    store.SlotMover
	Turns    store.TopicTurns
	Recounts recount.Database
}

// Of returns the abilities of a database that has no wrapper.
func Of(db store.CountLedger) (able Database) {
	able.SQL, _ = db.(SQL)
	able.Sets, _ = db.(store.SetSource)
	able.Server, _ = db.(Server)
	able.Pages, _ = db.(preload.Source)
	able.Moves, _ = db.(store.SlotMover)
	able.Turns, _ = db.(store.TopicTurns)
	able.Recounts, _ = db.(recount.Database)
	return able
}
