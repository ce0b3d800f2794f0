package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
)

// generationShift is the bit position at which a counter's version is split in two. This applies only to counters whose
// edges are in [Registers]. The high bits hold the generation, a number that increases whenever the counter's rows are
// replaced, as in [CountLedger.Reshape]. The low bits hold the number of updates since then.
//
// An even generation means that the counter has one row. An odd generation means that the counter is sharded to spread
// heavy write traffic. It then has one row for each stripe (group of users).
const generationShift = 40

// Generation returns the high bits of a counter's version. This number increases whenever the counter's rows are
// replaced, for example to shard the counter.
func Generation(version int64) int64 { return version >> generationShift }

// FirstVersion returns the lowest counter version that has the given [Generation].
func FirstVersion(generation int64) int64 { return generation << generationShift }

// Sharded reports whether version belongs to a counter with one row per stripe.
func Sharded(version int64) bool { return Generation(version)&1 == 1 }

// Shard returns the key of one shard of counter k: the shard that counts the users in the given stripe. The stripe's
// number is encoded in the upper byte of Counter, so that caches treat a shard like any other counter.
func (k Key) Shard(stripe int) Key {
	k.Counter = k.Counter&0xff | likes.Counter(stripe+1)<<8 //nolint:gosec // stripe is at most shard.MaxStripes
	return k
}

// Whole is the inverse of [Key.Shard]. It returns the key of the whole counter and the shard's stripe. The stripe is -1
// if k does not name a shard.
func (k Key) Whole() (whole Key, stripe int) {
	return Key{Counter: k.Counter & 0xff, Item: k.Item}, int(k.Counter>>8) - 1
}

// Delta is the net change that a window makes to one stripe of a counter. A stripe gets a Delta whenever one of its
// edges changed between liked and unliked. That holds even if N is 0, because the counter's version must still advance.
type Delta struct {
	Key
	Stripe int
	N      int64
}

// CountWindow is a batch of count changes whose edges are stored outside the database.
type CountWindow struct {
	// Window.Writes is empty, because the edges are not written to the database.
	Window
	// Redo holds the new redo record of each log partition, in the order of Advances.
	Redo [][]byte
	// Deltas are sorted by key and stripe.
	Deltas []Delta
	// Removed holds the edges that this window deletes because their users are erased. Each element has the edge's state
	// from before the deletion. The store adds the number of deleted edges to each user's [Erasure]. It also lists the
	// edges in a dirty row, so that the cache is updated.
	Removed []SlotEdge
	// Changes returns the window's entries for the change feed, encoded for the outbox. There is one entry for each
	// register that is written. Changes is nil if there are none. The store calls it only if the change feed may be on.
	Changes func() []byte
}

// ErasureState is a user's erasure state in one database.
type ErasureState uint8

// The erasure states of a user.
const (
	NotErased ErasureState = iota
	MergeAnnounced
	Erased
)

// CountQuery selects data to read from one snapshot.
type CountQuery struct {
	Topic string
	// Keys identifies the counters to read, which may be sets or tallies. A key may also name a single shard.
	Keys  []Key
	Users []likes.UserID
	// Partitions lists the log partitions whose offsets are read. If Redo is set, each partition's redo record is read too.
	Partitions []int
	Redo       bool
}

// CountSnapshot holds the results of a [CountQuery], in the query's order.
type CountSnapshot struct {
	Epoch likes.Epoch
	// Counts has one element per key. For a sharded counter it is the sum of all shards, unless the key names one
	// shard. Version 0 means that the counter has no row.
	Counts        []Counted
	ErasureStates []ErasureState
	Next          []int64
	Redo          [][]byte
	// Turn names the only topic that may currently change edges. It is "" if the edges have never been shared by two
	// topics. See [TopicTurns].
	Turn string
}

// NewSnapshot returns the result of q on an empty database.
func (q CountQuery) NewSnapshot() CountSnapshot {
	s := CountSnapshot{
		Counts: make([]Counted, len(q.Keys)), ErasureStates: make([]ErasureState, len(q.Users)),
		Next: make([]int64, len(q.Partitions)), Redo: make([][]byte, len(q.Partitions)),
	}
	for i, k := range q.Keys {
		s.Counts[i].Key = k
	}
	return s
}

// Shape describes a set counter and how it is sharded.
type Shape struct {
	Key
	N, Version int64
	// Shards is 0 for an unsharded counter. Cause records why it was sharded.
	Shards int
	Cause  string
	// Rate is the number of writes per second, measured at BusyAt. BusyAt is the last time that the counter was seen busy.
	Rate   int64
	BusyAt time.Time
}

// NextGeneration returns the [Generation] that the counter gets when it is rewritten with this shape. Odd generations
// mark sharded counters, so the result is the next odd number if s.Shards > 0, and otherwise the next even number.
func (s Shape) NextGeneration() int64 {
	g := Generation(s.Version) + 1
	if Sharded(FirstVersion(g)) != (s.Shards > 0) {
		g++
	}
	return g
}

// Placement describes where the edges written through a log topic are stored. It is used when the SQL database holds only
// the counts.
type Placement struct {
	Topic string
	shard.Layout
	Keyspace string
}

// CountLedger stores the counts in a database while the edges are stored separately, in [Registers]. It complements the
// database's [Ledger], which still manages leases, offsets and tallies.
type CountLedger interface {
	// CommitCounts is like [Ledger.CommitWindow], but applies changes to counts instead of writing edges.
	// Committed.Changed lists the changed rows with their versions. For a sharded counter, it lists the individual
	// shards.
	CommitCounts(ctx context.Context, w CountWindow) (Committed, error)
	// ReadCounts reads one snapshot.
	ReadCounts(ctx context.Context, q CountQuery) (CountSnapshot, error)
	// ClearRedo deletes a partition's redo record, provided that the partition still has the lease epoch and the offset
	// given in s.
	ClearRedo(ctx context.Context, topic string, s PartitionLease) error

	// Reshape changes a counter's value or its number of shards. It reads the counter's current [Shape] and lets the
	// callback modify it. No window can commit during the call.
	//
	// If the callback returns true, Reshape replaces the counter's rows to match the modified Shape. If there are shards,
	// the first gets the whole count and the others start at 0. Reshape also raises the counter's version (see
	// [Shape.NextGeneration]) and inserts a dirty row, so that the cache is updated.
	Reshape(ctx context.Context, k Key, change func(*Shape) (bool, error)) error
	// ShardedCounts returns the counters that have shards, in key order.
	ShardedCounts(ctx context.Context) ([]Shape, error)
	// NoteBusy records the number of writes per second to a sharded counter.
	NoteBusy(ctx context.Context, k Key, rate int64, at time.Time) error

	// CountKeys returns the keys of the set counters that follow the given key, in key order. It returns at most limit keys.
	CountKeys(ctx context.Context, after Key, limit int) ([]Key, error)
	// SampleCounts returns up to n set counters at random, and an estimate of the total number.
	SampleCounts(ctx context.Context, n int) (keys []Key, total int64, err error)

	// Placements returns the placement of each topic whose edges are stored outside the database.
	Placements(ctx context.Context) ([]Placement, error)
	// Place records a topic's placement, unless one exists. If Partitions is 0, it deletes the placement.
	Place(ctx context.Context, p Placement) error
}

// BatchRepairer is an [Auditor] for which a single repair is costly, because it ends the cached edges of the whole fleet.
type BatchRepairer interface {
	// RepairAll makes the counters equal to their edges. It ends the cached edges at most once a minute.
	RepairAll(ctx context.Context, keys []Key) error
	// FinishRepairs ends the cached edges if RepairAll has put that off, even after the context has ended.
	FinishRepairs(ctx context.Context) error
}
