// Package global describes the global counter store of tier 5: one place that has every region's
// count of every item, for other systems to read. The service itself never reads it.
package global

import (
	"context"
	"time"

	"likectl/pkg/store"
)

// Count is a counter's absolute value in one region.
type Count struct {
	store.Key
	Region     string
	N, Version int64
	// At is a time just before the count was read. For each counter and region, the latest value wins.
	At time.Time
}

// Store keeps counts and, as an audit trail, their earlier versions. Every write may be repeated.
type Store interface {
	// SchemaUp creates any missing tables.
	SchemaUp(ctx context.Context) error
	// Put stores counts. Their keys must be distinct.
	Put(ctx context.Context, counts []Count) error
	// Get returns every region's count, by the region's name.
	Get(ctx context.Context, k store.Key) ([]Count, error)
	// Record adds counts to the audit trail, and keeps them for at least the given duration.
	Record(ctx context.Context, counts []Count, keep time.Duration) error
	// Versions returns up to limit versions of a region's counter, the newest first.
	Versions(ctx context.Context, k store.Key, region string, limit int) ([]Count, error)
	Close() error
}
