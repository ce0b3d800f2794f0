package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
)

// Recents is what instances tell each other of the edges that were written lately,
// before a database knows it. Its cells are those of [Cells] with User, and their
// version is the edge's clock: the newest wins, so any value may be noted at any time,
// also in an empty cell, and one that is missing only means that nobody knows.
type Recents interface {
	// Get is that of [Cells].
	Get(ctx context.Context, keys []CellKey, out []Cell)
	// Note keeps each value unless the cell has a newer one.
	Note(ctx context.Context, keys []CellKey, values []CellValue, out []error)
	// Drop is that of [Cells].
	Drop(ctx context.Context, keys []CellKey, out []error)
}

// Beat says that a cache has been told of all that a database had committed for a
// partition of the log at an instant.
type Beat struct {
	// Cluster and Partition number the database and the partition.
	Cluster, Partition int
	// At is the instant, by the reference clock, to the microsecond.
	At time.Time
	// Epoch is the database's epoch then.
	Epoch likes.Epoch
	// Applied is an instant such that the database, in this epoch, has applied whatever
	// the log had acknowledged before it for the partition; zero if nobody can tell yet.
	// For what does not come through the log it means nothing.
	Applied time.Time
	// SetRun, unless it is 0, says that the users of all those commits were dropped from the
	// [SetCache], for as long as the heartbeats have had this number.
	SetRun int64
}

// Beats are the signs of life of those who tell the cache. Whoever finds the last one
// too old does not believe the cache.
type Beats interface {
	// Beat keeps the beats in place of those of the same cluster and partition.
	Beat(ctx context.Context, beats []Beat) error
	// Beats returns the last ones. One that says nothing of Applied, of a process older
	// than this field, counts as applied up to At: that is how it was understood.
	Beats(ctx context.Context) ([]Beat, error)
}
