package tier3

import (
	"context"
	"time"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
)

// Store is one of the databases that the slots are divided among.
type Store interface {
	store.Ledger
	store.EventLedger
	store.DirtyLog
	listing.Database
	// Registers behaves like [store.Edges.Registers].
	Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error
}

// Database is a database with an optional circuit breaker.
type Database struct {
	Store
	Breaker breaker.Breaker
	// Width decides how many windows an aggregator applies at once, and ReadWidth how many lanes read before an append. If
	// one is nil, its limit is used.
	Width, ReadWidth batch.Width
	// EdgeStore is nil at tier 3, where the database has the edges.
	EdgeStore EdgeStore
	// Slots stores the database's slot map. It is nil if slots never move.
	Slots store.SlotMaps
	// Sets reads users' edges. It is needed with [Backends.SetCache].
	Sets store.SetSource
	// Replica, if not nil, supplies counts while the database is down.
	Replica Replica
	// OutdateCache, if not nil, raises the database's epoch. Otherwise a rewind does, which also outdates the Bloom filters.
	OutdateCache func(context.Context) error
	// Verified, if not nil, reports whether a count of the given epoch and age is free of the effects of lost commits.
	Verified func(epoch likes.Epoch, asOf time.Time) bool
}

// Backends holds the stores of instances and aggregators. The caller closes them.
type Backends struct {
	// Databases lists the databases. Slots refers to each database by its index in this list.
	Databases []Database
	Slots     shard.Map
	// Follow tracks slot moves. If it is nil, Slots is fixed.
	Follow *slots.Follower
	// Topic is the log's name. The databases store their log offsets under this name.
	Topic string
	// Stripes is the number of partitions per item ([shard.Layout]). If it is positive, the databases keep a version
	// for each count and may split a count into shards ([store.CountLedger]).
	Stripes int
	// Standby, if set, reports whether another tier serves during a migration.
	Standby func() bool
	// Migrating, if set, reports whether another tier or topic may accept writes.
	Migrating func() bool
	// OtherLog is optional. While another log may have unapplied writes for the same edges, it returns that log's
	// [Service.Applied] and true.
	OtherLog func() (time.Time, bool)
	// SpreadEvents reports whether views and shares go to all stripes. If it is nil, they go to stripe 0.
	SpreadEvents func() bool
	Log          store.Log
	Cache        store.SharedCache
	Recents      store.Recents
	Heartbeats   store.Heartbeats
	Clock        *clock.Clock
	// Stored, if set, receives the writes of each window once they are stored. It may shorten the TTL of their recents.
	Stored func(context.Context, []store.Write)
	// SetCache, if not nil, caches the edges of each active user.
	SetCache store.SetCache
	// SetSlot, if not nil, returns the range of keys that has a user's set. All processes must agree on it.
	SetSlot func(likes.UserID) uint8
	// Brokers, if not nil, lets the other partitions go on while one of the log's leaders is down.
	Brokers store.Brokers
	// LogBreaker and CacheBreaker are optional circuit breakers.
	LogBreaker, CacheBreaker breaker.Breaker
	// ReadTimeout replaces the default read timeout if it is longer. Set it if a store is configured with a long timeout.
	ReadTimeout time.Duration
}

func (b *Backends) logLayout() shard.Layout {
	return shard.Layout{Partitions: b.Log.Partitions(), Stripes: b.Stripes}
}

// follower returns the source of the current slot map.
func (b *Backends) follower() *slots.Follower {
	if b.Follow != nil {
		return b.Follow
	}
	return slots.Static(b.Slots)
}

func (b *Backends) setSlot(user likes.UserID) uint8 {
	if b.SetSlot == nil {
		return 0
	}
	return b.SetSlot(user)
}

// reachableBounds is [store.Brokers.ReachableBounds] for any log.
func (b *Backends) reachableBounds(ctx context.Context) ([]store.LogBounds, error) {
	if b.Brokers == nil {
		return b.Log.Bounds(ctx)
	}
	return b.Brokers.ReachableBounds(ctx)
}
