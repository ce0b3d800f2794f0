// Package backend is the interface between package inprocess and its databases, so that a program links only the driver
// that it uses.
package backend

import (
	"context"
	"log/slog"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/changes"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Store is the part of an SQL store that tier 1 and its features use.
type Store interface {
	store.Edges
	store.Tallies
	store.Catalog
	store.Owner
	store.ItemTypes
	store.Users
	store.CatalogWriter
	store.Eraser
	store.Walker
	changes.Database
	ids.Store
	itemmerge.Recorder
	journal.Store
	visibility.Relations
	visibility.RowSource

	EraseInJournal(ctx context.Context, user likes.UserID) error
	SyncViews(ctx context.Context, text ids.Text) error
}

// Backend is an open database.
type Backend struct {
	Store Store
	// Engine is "postgres" or "sqlite".
	Engine string
	Secret []byte
	// Folder is the data folder of SQLite. Registry lists the instances on Postgres. Exactly one of the two is set.
	Folder   string
	Registry store.MigrationRegistry
	// Schema holds the tables on Postgres.
	Schema string
	// Lanes is how many transactions of likes the caller's pool can spare. It is 0 for SQLite.
	Lanes int
}

// Opener opens a database, and pushes everything that has to be closed.
type Opener func(context.Context, *lifecycle.Stack, *slog.Logger) (Backend, error)
