package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/shard"
)

// A set counter whose edges are in [Registers] has one row, or one row per
// stripe while it is hot. The high bits of its version are a generation. The
// low bits count the changes to all its rows in that generation. Odd
// generations are sharded.
const generationShift = 40

// Generation extracts the generation from a counter's version.
func Generation(version int64) int64 { return version >> generationShift }

// FirstVersion returns the version that a generation begins with.
func FirstVersion(generation int64) int64 { return generation << generationShift }

// Sharded reports whether version belongs to a counter with one row per stripe.
func Sharded(version int64) bool { return Generation(version)&1 == 1 }

// Shard returns the key of a stripe's row of a sharded counter. The stripe is in the upper byte
// of Counter, so that caches treat it like any other counter.
func (k Key) Shard(stripe int) Key {
	k.Counter = k.Counter&0xff | likes.Counter(stripe+1)<<8 //nolint:gosec // at most shard.MaxStripes
	return k
}

// Whole is the inverse of [Key.Shard]. The stripe is -1 if k is not a shard.
func (k Key) Whole() (whole Key, stripe int) {
	return Key{Counter: k.Counter & 0xff, Item: k.Item}, int(k.Counter>>8) - 1
}

// Delta is a window's net change to one stripe of a counter. It exists whenever
// a register flipped, even if N is 0, because the version must advance.
type Delta struct {
	Key
	Stripe int
	N      int64
}

// CountWindow is a batch of count changes whose edges are stored outside the database.
type CountWindow struct {
	// Window has no Writes.
	Window
	// Redo[i] replaces the redo record of the partition of Advances[i].
	Redo [][]byte
	// Deltas are sorted by key and stripe.
	Deltas []Delta
	// Removed holds the previous state of the erased users' registers that this
	// window deletes. They are counted in the erasure records and listed in a
	// dirty row.
	Removed []SlotEdge
	// Changes encodes an outbox entry for each register that this window writes. It is nil if there
	// are none, and is called only if the change feed may be on.
	Changes func() []byte
}

// Floor is a user's erasure state in one database.
type Floor uint8

// The states of a user.
const (
	NotErased Floor = iota
	MergeAnnounced
	Erased
)

// CountQuery selects data to read from one snapshot.
type CountQuery struct {
	Topic string
	// Keys are counters of any kind, or shards.
	Keys  []Key
	Users []likes.UserID
	// Partitions selects the offsets to read. Redo adds their redo records.
	Partitions []int
	Redo       bool
}

// CountSnapshot holds the results of a [CountQuery], in the query's order.
type CountSnapshot struct {
	Epoch likes.Epoch
	// Counts holds the sum over all shards, unless the key names one shard. Version 0 means that there is no row.
	Counts []Counted
	Floors []Floor
	Next   []int64
	Redo   [][]byte
	// Turn is the only topic that may change edges, or "" if two topics have never shared them. See [TopicTurns].
	Turn string
}

// NewSnapshot returns the result of q on an empty database.
func (q CountQuery) NewSnapshot() CountSnapshot {
	s := CountSnapshot{
		Counts: make([]Counted, len(q.Keys)), Floors: make([]Floor, len(q.Users)),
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
	// Rate is the writes per second at BusyAt, when the counter was last seen
	// busy.
	Rate   int64
	BusyAt time.Time
}

// NextGeneration returns the generation for rewriting a counter with this shape.
func (s Shape) NextGeneration() int64 {
	g := Generation(s.Version) + 1
	if Sharded(FirstVersion(g)) != (s.Shards > 0) {
		g++
	}
	return g
}

// Placement records where the edges behind a topic's counts are stored.
type Placement struct {
	Topic string
	shard.Layout
	Keyspace string
}

// CountLedger is the half of a [Ledger] that stays in the database when the edges are in
// [Registers]. Leases, offsets and tallies are the Ledger's own.
type CountLedger interface {
	// CommitCounts is [Ledger.CommitWindow] for deltas. Committed.Changed has the rows that changed, with their
	// versions. For a sharded counter, those rows are its shards.
	CommitCounts(ctx context.Context, w CountWindow) (Committed, error)
	// ReadCounts reads one snapshot.
	ReadCounts(ctx context.Context, q CountQuery) (CountSnapshot, error)
	// ClearRedo deletes a partition's redo record, if the lease's epoch and offset are unchanged.
	ClearRedo(ctx context.Context, topic string, s Share) error

	// Reshape calls change while window commits are blocked. If change returns
	// true, the counter is rewritten with the modified Shape, in its next
	// generation and with a dirty row. Stripe 0 receives the whole count.
	Reshape(ctx context.Context, k Key, change func(*Shape) (bool, error)) error
	// ShardedCounts returns the counters that have shards, in key order.
	ShardedCounts(ctx context.Context) ([]Shape, error)
	// NoteBusy records the rate of a counter that has shards.
	NoteBusy(ctx context.Context, k Key, rate int64, at time.Time) error

	// CountKeys returns up to limit set counters after a key, in key order.
	CountKeys(ctx context.Context, after Key, limit int) ([]Key, error)
	// SampleCounts returns up to n set counters at random, and an estimate of the total number.
	SampleCounts(ctx context.Context, n int) (keys []Key, total int64, err error)

	// Placements returns the topics whose edges are kept elsewhere.
	Placements(ctx context.Context) ([]Placement, error)
	// Place records a topic's placement, unless one exists. If Partitions is 0, it deletes the placement.
	Place(ctx context.Context, p Placement) error
}
