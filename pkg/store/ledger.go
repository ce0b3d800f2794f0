package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
)

// MaxLogPartitions is the maximum number of partitions in a log.
const MaxLogPartitions = 1<<15 - 1

// PartitionLease is an aggregator's lease on one log partition for one database.
type PartitionLease struct {
	Partition int
	// Epoch increases whenever the lease passes to another aggregator. The database rejects commits that carry an older
	// epoch.
	Epoch int64
	// Next is the offset of the first record that is not applied.
	Next int64
	// Unpublished lists the counters that may be out of date in the cache, as of
	// the last window.
	Unpublished []Key
}

// LeaseAsk is an aggregator's request for partition leases. It also serves as the aggregator's heartbeat.
type LeaseAsk struct {
	// Topic identifies the log. Offsets are stored per topic.
	Topic string
	// Partitions is the number of partitions to distribute among the aggregators.
	Partitions int
	// Member is the calling process's name, which must never be reused. TTL is
	// the TTL of its membership and leases, by the database's clock.
	Member string
	TTL    time.Duration
	// Blind means that the caller cannot reach the log. The caller's partitions then go to other aggregators, if any of
	// them can reach the log. A single-process store may ignore this field.
	Blind bool
}

// Advance moves a partition's offset past the records of a window.
type Advance struct {
	Partition int
	Epoch     int64
	// From and To are the values of [PartitionLease.Next] before and after the window.
	From, To int64
	// Unpublished replaces [PartitionLease.Unpublished].
	Unpublished []Key
}

// Window is a batch of log records that an aggregator applies in one durable
// transaction. All writes are replays, because records may be duplicated or out
// of order.
type Window struct {
	Topic string
	// Advances are sorted by partition, without duplicates.
	Advances []Advance
	// Writes must be sorted as in [Commit], and Adds as in [Tallies.Add]. Either may be empty.
	Writes []Write
	Adds   []Add
	// TTL is the lease TTL. A commit also counts as a heartbeat.
	TTL time.Duration
}

// Check returns ErrInvalid if a field is missing or out of range.
func (ask LeaseAsk) Check() error {
	if ask.Partitions < 1 || ask.Partitions > MaxLogPartitions || ask.Member == "" || ask.Topic == "" || ask.TTL <= 0 {
		return likes.Errorf(likes.ErrInvalid, "lease of %d partitions of topic %q for member %q for %v; nothing was changed",
			ask.Partitions, ask.Topic, ask.Member, ask.TTL)
	}
	return nil
}

// Check returns ErrInvalid if the window is incomplete or unsorted.
func (w Window) Check() error {
	if len(w.Advances) == 0 || w.TTL <= 0 {
		return likes.Errorf(likes.ErrInvalid, "a window of %d partitions, with a lease of %v; nothing was applied", len(w.Advances), w.TTL)
	}
	for i, a := range w.Advances {
		if i > 0 && w.Advances[i-1].Partition >= a.Partition || a.From > a.To || a.Partition < 0 || a.Partition >= MaxLogPartitions {
			return likes.Errorf(likes.ErrInvalid, "advances[%d]: partition %d from %d to %d is not in order; nothing was applied", i, a.Partition, a.From, a.To)
		}
	}
	for i := range w.Writes {
		if i > 0 && w.Writes[i-1].Edge.Compare(w.Writes[i].Edge) >= 0 {
			return likes.Errorf(likes.ErrInvalid, "writes[%d] (%v) does not follow the one before in key order; nothing was applied", i, w.Writes[i].Edge)
		}
	}
	for i := range w.Adds {
		if i > 0 && w.Adds[i-1].Compare(w.Adds[i]) >= 0 {
			return likes.Errorf(likes.ErrInvalid, "adds[%d] (event %v) does not follow the one before in key order; nothing was applied", i, w.Adds[i].Event)
		}
	}
	return nil
}

// CheckRewind returns ErrInvalid if the partition or offset is out of range.
func CheckRewind(topic string, partition int, to int64) error {
	if partition < 0 || partition >= MaxLogPartitions || to < 0 {
		return likes.Errorf(likes.ErrInvalid, "rewind partition %d of topic %s to offset %d; nothing was changed", partition, topic, to)
	}
	return nil
}

// Counted is a counter's value after a window was committed. The value's [likes.CountVersion] consists of
// [Committed.Epoch] and the new offset ([Advance.To]) of the item's log partition.
type Counted struct {
	Key
	N int64
	// Version and Stripe are set only by a [CountLedger], which does not use offsets as versions. Version is the row's
	// version. Stripe is one of the stripes in which the window changed the counter.
	Version int64
	Stripe  int
}

// Committed is the result of committing a window.
type Committed struct {
	// Epoch applies to the versions of all counts in Changed.
	Epoch likes.Epoch
	// Changed are the counters that the window changed.
	Changed []Counted
	// Applied is how many writes and events were new.
	Applied int
	// Outside is the time that was spent before and after the transaction, as in tier 4's edge store.
	Outside time.Duration
}

// EdgeAt is an edge and its item's counter, read from one snapshot.
type EdgeAt struct {
	likes.Register
	// Erased means that the edge's user is erased or merged into another.
	Erased bool
	// Count is the item's counter. Count.Version.N is the offset up to which the item's log partition has been applied
	// in the snapshot.
	Count CountRow
}

// EventAt is the state of a tally event in one snapshot.
type EventAt struct {
	// Known means that the event was counted and has not expired
	// ([Tallies.Forget]).
	Known bool
	// Next is the offset up to which the item's partition is applied in the snapshot.
	Next int64
}

// EventLedger is a [Ledger] that can look up tally events. A search for lost log records uses it to check whether an
// event was counted, without writing anything.
type EventLedger interface {
	// EventsAt looks up events, in any order, in one snapshot. partitions[i] and
	// out[i] belong to adds[i].
	EventsAt(ctx context.Context, topic string, adds []Add, partitions []int, out []EventAt) error
}

// Progress describes how far a log partition has been applied, and which aggregator holds it.
type Progress struct {
	PartitionLease
	// Member names the aggregator that holds the partition's lease, or is "" if the partition is free. The lease
	// expires at Until.
	Member string
	Until  time.Time
}

// Ledger is a database that stores each log partition's applied offset along with edges and counters. Offsets, edges
// and counters change in one transaction, so a record counts exactly once despite crashes.
//
// A count's version is {epoch, offset}: the count includes all records below
// that offset in its item's partition. The epoch increases after
// [Ledger.Rewind] and when the database has lost commits.
type Ledger interface {
	// Lease records a heartbeat of the calling aggregator and renews its leases. To divide the partitions evenly among
	// the live aggregators, Lease also gives the caller free partitions or takes excess ones away. It returns all of
	// the caller's leases. New partitions start at offset 0.
	Lease(ctx context.Context, ask LeaseAsk) ([]PartitionLease, error)
	// Leave releases all leases of the named aggregator, so that a successor need not wait for them to expire.
	Leave(ctx context.Context, topic, member string) error
	// CommitWindow applies a window atomically. It returns ErrFenced if the window does not match the aggregator's
	// current leases; call Lease to refresh them. Other errors are as for [Edges.Commit].
	//
	// After ErrUncertain, call Lease: its offsets show whether the window has committed so far. An uncommitted window may
	// still commit later, unless the aggregator has called Leave. After such a late commit, the aggregator's next window
	// fails with ErrFenced.
	CommitWindow(ctx context.Context, w Window) (Committed, error)
	// Rewind moves a partition's offset back, so that the next aggregator to lease the partition applies the records
	// again. This is safe because replays are idempotent. Rewind does nothing unless the given offset is below
	// [PartitionLease.Next].
	Rewind(ctx context.Context, topic string, partition int, to int64) error
	// Progress returns all partitions of the log that were ever leased.
	Progress(ctx context.Context, topic string) ([]Progress, error)

	// EdgesAt reads edges and their items' counters from one snapshot.
	// partitions[i] and out[i] belong to edges[i].
	EdgesAt(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []EdgeAt) error
	// CountsAt is like EdgesAt, but reads only counters.
	CountsAt(ctx context.Context, topic string, keys []Key, partitions []int, out []CountRow) error
}
