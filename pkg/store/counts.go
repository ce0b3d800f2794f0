package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/shard"
)

// A set counter whose edges are in [Registers] is one row, or while it is hot a row for each
// stripe. Its version is a generation and, below that, the number of changes in the generation
// over all of its rows. An odd generation is sharded.
const generationShift = 40

// Generation returns the generation of such a version.
func Generation(version int64) int64 { return version >> generationShift }

// FirstVersion returns the version that a generation begins with.
func FirstVersion(generation int64) int64 { return generation << generationShift }

// Sharded says whether such a version is of a counter with a row for each stripe.
func Sharded(version int64) bool { return Generation(version)&1 == 1 }

// Shard returns the key of a stripe's row of a sharded counter. The stripe is in the upper byte
// of Counter, so that caches treat it like any other counter.
func (k Key) Shard(stripe int) Key {
	k.Counter = k.Counter&0xff | likes.Counter(stripe+1)<<8 //nolint:gosec // at most shard.MaxStripes
	return k
}

// Whole returns the counter that a key is a shard of, and the stripe; -1 if it is no shard.
func (k Key) Whole() (whole Key, stripe int) {
	return Key{Counter: k.Counter & 0xff, Item: k.Item}, int(k.Counter>>8) - 1
}

// Delta is what a window adds to one stripe of a counter. It is there whenever a register
// flipped, also if N is 0: the counter's version has to move.
type Delta struct {
	Key
	Stripe int
	N      int64
}

// CountWindow is a window whose registers are kept elsewhere.
type CountWindow struct {
	// Window has no Writes.
	Window
	// Redo[i] replaces the redo record of the partition of Advances[i].
	Redo [][]byte
	// Deltas are sorted by key and stripe.
	Deltas []Delta
	// Removed are the registers of erased users that the window deletes, as they were. They are
	// added to the erasures' records and named in a dirty row.
	Removed []SlotEdge
}

// Floor is what a database knows of a user's erasure.
type Floor uint8

// The states of a user.
const (
	NotErased Floor = iota
	MergeAnnounced
	Erased
)

// CountQuery asks for parts of one snapshot.
type CountQuery struct {
	Topic string
	// Keys are counters of any kind, or shards.
	Keys  []Key
	Users []likes.UserID
	// Partitions are those whose offsets are wanted, and with Redo their redo records too.
	Partitions []int
	Redo       bool
}

// CountSnapshot answers a [CountQuery] by position.
type CountSnapshot struct {
	Epoch likes.Epoch
	// Counts have the sum over all shards for the key of a whole counter. Version 0 says that
	// there is no row.
	Counts []Counted
	Floors []Floor
	Next   []int64
	Redo   [][]byte
}

// NewSnapshot returns the answer of a database that has nothing.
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

// Shape is a set counter with the way it is stored.
type Shape struct {
	Key
	N, Version int64
	// Shards is 0 for a counter in one row. The rest says why it has some.
	Shards int
	Cause  string
	// Rate is the writes a second when it was last seen busy, at BusyAt.
	Rate   int64
	BusyAt time.Time
}

// NextGeneration returns the generation in which a counter of this shape is written anew.
func (s Shape) NextGeneration() int64 {
	g := Generation(s.Version) + 1
	if Sharded(FirstVersion(g)) != (s.Shards > 0) {
		g++
	}
	return g
}

// Placement says where the edges are that a topic's counts are derived from.
type Placement struct {
	Topic string
	shard.Layout
	Keyspace string
}

// CountLedger is the half of a [Ledger] that stays in the database when the edges are in
// [Registers]. Leases, offsets and tallies are the Ledger's own.
type CountLedger interface {
	// CommitCounts is [Ledger.CommitWindow] for deltas. Committed.Changed has the rows that
	// changed, with their versions: shards, for a counter that has them.
	CommitCounts(ctx context.Context, w CountWindow) (Committed, error)
	// ReadCounts reads one snapshot.
	ReadCounts(ctx context.Context, q CountQuery) (CountSnapshot, error)
	// ClearRedo removes the redo record of a partition if its lease epoch and offset are still
	// those of the share.
	ClearRedo(ctx context.Context, topic string, s Share) error

	// Reshape calls change with a counter while no window of the database can commit. If that
	// says so, the counter is written anew as change has left it, in its next generation and with
	// a dirty row. Stripe 0 gets the whole count.
	Reshape(ctx context.Context, k Key, change func(*Shape) (bool, error)) error
	// ShardedCounts returns the counters that have shards, in key order.
	ShardedCounts(ctx context.Context) ([]Shape, error)
	// NoteBusy records the rate of a counter that has shards.
	NoteBusy(ctx context.Context, k Key, rate int64, at time.Time) error

	// CountKeys returns up to limit set counters after a key, in key order.
	CountKeys(ctx context.Context, after Key, limit int) ([]Key, error)
	// SampleCounts returns up to n set counters at random, and about how many there are.
	SampleCounts(ctx context.Context, n int) (keys []Key, total int64, err error)

	// Placements returns the topics whose edges are kept elsewhere.
	Placements(ctx context.Context) ([]Placement, error)
	// Place records a placement unless its topic has one. Without Partitions it removes the
	// topic's.
	Place(ctx context.Context, p Placement) error
}
