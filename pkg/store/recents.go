package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
)

// Recents is a cache through which instances share recently written edges before the edges reach a database. As in
// [SharedCache], the version of an entry is the edge's clock. The newest version wins, so a writer needs no lease. A missing
// entry means that the edge's state is unknown.
type Recents interface {
	// Get behaves like [SharedCache.Get].
	Get(ctx context.Context, keys []CacheKey, out []CacheEntry)
	// Note stores each value, unless the entry has a newer one.
	Note(ctx context.Context, keys []CacheKey, values []CacheValue, out []error)
	// Drop behaves like [SharedCache.Drop].
	Drop(ctx context.Context, keys []CacheKey, out []error)
}

// Heartbeat is an aggregator's heartbeat. It states that the cache reflects everything that a database had committed for
// one log partition at a given time.
type Heartbeat struct {
	// Database is the number of the database, and Partition is the number of the log partition.
	Database, Partition int
	// At is the time up to which the cache is current. It is taken from the reference clock, to the microsecond.
	At time.Time
	// Epoch is the database's epoch at the time of the heartbeat.
	Epoch likes.Epoch
	// Applied is a time up to which the database has applied all of the partition's acknowledged records, or zero if
	// unknown. It does not cover writes that bypass the log.
	Applied time.Time
	// SetRun stays the same from one heartbeat to the next as long as the aggregator has evicted the [SetCache] entry of
	// every user affected by a commit. A new value means that an eviction may have been missed, and invalidates all
	// entries. Zero means that the heartbeat makes no promise about the SetCache.
	SetRun int64
	// Partial marks a heartbeat that was sent although some writes to the cache are pending. Every changed count has been
	// announced, but the cache's entries may be outdated, and so may the users' sets in PendingSets.
	Partial     bool
	PendingSets SetSlots
	// Checkpoint is the partition's last one. A heartbeat without one leaves the stored one as it is.
	Checkpoint Checkpoint
}

// Checkpoint lets another aggregator continue a [Heartbeat.SetRun]. All records below the offset Next have been noted in the
// users' sets and announced.
type Checkpoint struct {
	At           time.Time
	Epoch        likes.Epoch
	SetRun, Next int64
}

// SetSlots is a set of the 256 equal ranges into which the cache's keys are divided.
type SetSlots [32]byte

// Add adds a range.
func (s *SetSlots) Add(slot uint8) { s[slot/8] |= 1 << (slot % 8) }

// Has reports whether the set has a range.
func (s *SetSlots) Has(slot uint8) bool { return s[slot/8]&(1<<(slot%8)) != 0 }

// Join adds all ranges of another set.
func (s *SetSlots) Join(other SetSlots) {
	for i := range s {
		s[i] |= other[i]
	}
}

// Heartbeats stores the aggregators' heartbeats. Readers bypass the cache if the latest heartbeat is too old.
type Heartbeats interface {
	// Heartbeat stores heartbeats, replacing earlier ones for the same database and partition. A partial one is kept beside
	// the last whole one.
	Heartbeat(ctx context.Context, heartbeats []Heartbeat) error
	// Heartbeats returns the latest heartbeats.
	Heartbeats(ctx context.Context) ([]Heartbeat, error)
}
