package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
)

// Recents shares recently written edges between instances, before they reach a database. Entries are edges as in
// [Cells], versioned by their clocks. The newest wins, so writes need no lease. A missing entry means that the state
// is unknown.
type Recents interface {
	// Get behaves like [Cells.Get].
	Get(ctx context.Context, keys []CellKey, out []Cell)
	// Note stores each value, unless the entry has a newer one.
	Note(ctx context.Context, keys []CellKey, values []CellValue, out []error)
	// Drop behaves like [Cells.Drop].
	Drop(ctx context.Context, keys []CellKey, out []error)
}

// Beat is an aggregator's heartbeat. It states that the cache reflects everything that a database had committed for
// one log partition at a given time.
type Beat struct {
	// Cluster and Partition number the database and the partition.
	Cluster, Partition int
	// At is that time, on the reference clock, in microseconds.
	At time.Time
	// Epoch is the database's epoch then.
	Epoch likes.Epoch
	// Applied is a time up to which the database has applied all of the partition's acknowledged records, or zero if
	// unknown. It does not cover writes that bypass the log.
	Applied time.Time
	// SetRun, if nonzero, identifies an unbroken run of heartbeats during which every commit's users were dropped from
	// the [SetCache].
	SetRun int64
}

// Beats stores the aggregators' heartbeats. Readers bypass the cache if the latest is too old.
type Beats interface {
	// Beat stores heartbeats, replacing earlier ones for the same database and partition.
	Beat(ctx context.Context, beats []Beat) error
	// Beats returns the latest heartbeats. Earlier releases do not write Applied; it then defaults to At.
	Beats(ctx context.Context) ([]Beat, error)
}
