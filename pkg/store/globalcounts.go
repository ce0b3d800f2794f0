package store

import (
	"context"
	"time"
)

// This file defines the global counter store of tier 5. Every region publishes its counts there,
// so that other systems can read them in one place. The service itself never reads from this store.

// RegionCount is a counter's absolute value in one region.
type RegionCount struct {
	Key
	Region     string
	N, Version int64
	// At is a time just before the count was read. For each counter and region, the
	// store keeps the Count with the latest such time.
	At time.Time
}

// GlobalCounts holds the current counts, and their earlier versions as an audit trail. All writes are safe to repeat.
type GlobalCounts interface {
	// SchemaUp creates any missing tables.
	SchemaUp(ctx context.Context) error
	// Put saves the given counts, which must have distinct keys.
	Put(ctx context.Context, counts []RegionCount) error
	// Get returns the counter's value in every region, sorted by region name.
	Get(ctx context.Context, k Key) ([]RegionCount, error)
	// Record adds counts to the audit trail, and keeps them for at least the given duration.
	Record(ctx context.Context, counts []RegionCount, keep time.Duration) error
	// Versions returns the most recent versions of a region's counter from the audit trail, newest first.
	Versions(ctx context.Context, k Key, region string, limit int) ([]RegionCount, error)
	Close() error
}
