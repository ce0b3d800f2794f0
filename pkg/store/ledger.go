package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
)

// MaxLogPartitions is the most partitions of a log.
const MaxLogPartitions = 1<<15 - 1

// Share is a partition of the log whose records one member applies to one database.
type Share struct {
	Partition int
	// Epoch is that of the lease: it grows whenever the partition gets another
	// holder, and fences the one before.
	Epoch int64
	// Next is the offset of the first record that is not applied.
	Next int64
	// Unpublished are the counters that a cache may not know, as the last window
	// left them.
	Unpublished []Key
}

// LeaseAsk is how a member says that it is alive and wants its part of the work.
type LeaseAsk struct {
	// Topic names the log. Another log's offsets are kept apart.
	Topic string
	// Partitions are numbered from 0 up to this; all of them are to be held by
	// somebody.
	Partitions int
	// Member is the caller, by a name that no other process has or had, and Life how
	// long it counts as alive, and holds what it holds, without another call, by the
	// database's clock.
	Member string
	Life   time.Duration
	// Blind: the caller does not reach the log. It leaves what it holds to members that
	// do, if there are any. A store of one process need not heed it.
	Blind bool
}

// Advance moves a share over the records of a window.
type Advance struct {
	Partition int
	Epoch     int64
	// From is the Share's Next, To what it is after the window.
	From, To int64
	// Unpublished replaces what the share had.
	Unpublished []Key
}

// Window is what an aggregator applies in one durable transaction. Every write is a
// replay: a record may come twice, and after one that is newer.
type Window struct {
	Topic string
	// Advances are sorted by partition and name none twice.
	Advances []Advance
	// Writes are as in [Commit], Adds as in [Tallies.Add]; either may be empty.
	Writes []Write
	Adds   []Add
	// Life is as in [LeaseAsk]: a commit shows that its member is alive.
	Life time.Duration
}

// Check returns ErrInvalid unless a member is named, and partitions, and a life.
func (ask LeaseAsk) Check() error {
	if ask.Partitions < 1 || ask.Partitions > MaxLogPartitions || ask.Member == "" || ask.Topic == "" || ask.Life <= 0 {
		return likes.Errorf(likes.ErrInvalid, "lease of %d partitions of topic %q for member %q for %v; nothing was changed",
			ask.Partitions, ask.Topic, ask.Member, ask.Life)
	}
	return nil
}

// Check returns ErrInvalid unless all is there and in order.
func (w Window) Check() error {
	if len(w.Advances) == 0 || w.Life <= 0 {
		return likes.Errorf(likes.ErrInvalid, "a window of %d partitions, with a lease of %v; nothing was applied", len(w.Advances), w.Life)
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

// CheckRewind returns ErrInvalid unless there can be such an offset.
func CheckRewind(topic string, partition int, to int64) error {
	if partition < 0 || partition >= MaxLogPartitions || to < 0 {
		return likes.Errorf(likes.ErrInvalid, "rewind partition %d of topic %s to offset %d; nothing was changed", partition, topic, to)
	}
	return nil
}

// Counted is a counter as a window left it; its version is the epoch of the answer
// and the window's To of its item's partition.
type Counted struct {
	Key
	N int64
	// Version and Stripe are set by a [CountLedger] instead: the row's version, and a stripe of
	// the window that changed it.
	Version int64
	Stripe  int
}

// Committed is what became of a window.
type Committed struct {
	// Epoch is that of all counts' versions.
	Epoch likes.Epoch
	// Changed are the counters that the window changed.
	Changed []Counted
	// Applied is how many writes and events were new.
	Applied int
}

// EdgeAt is an edge and its item's counter, of one snapshot.
type EdgeAt struct {
	likes.Register
	// Erased: the edge's user is erased or merged into another.
	Erased bool
	// Count is the item's counter. Its version's N is the offset up to which the
	// item's partition is applied in the snapshot.
	Count CountRow
	// NoCount: of Count only the epoch was read. See [EdgeQuerier].
	NoCount bool
}

// EdgeQuery names an edge.
type EdgeQuery struct {
	likes.Edge
	// Cached: the caller has a count of the item from before this query. It lacks any edge that
	// has no register now.
	Cached bool
}

// EdgeQuerier is a [Ledger] that can leave out counts which its caller has cached.
type EdgeQuerier interface {
	// QueryEdges is [Ledger.EdgesAt], except for an item whose queries are all Cached and find no
	// register: they get NoCount.
	QueryEdges(ctx context.Context, topic string, queries []EdgeQuery, partitions []int, out []EdgeAt) error
}

// EventAt is an event of a tally, of one snapshot.
type EventAt struct {
	// Known: it was counted, and is remembered ([Tallies.Forget]).
	Known bool
	// Next is the offset up to which the item's partition is applied in the snapshot.
	Next int64
}

// EventLedger is a [Ledger] that can be asked which events it remembers: what looks for
// losses has to know before it changes anything.
type EventLedger interface {
	// EventsAt looks for events, which may be in any order; partitions[i] is that of
	// adds[i]'s item, out[i] answers it, and all are of one snapshot.
	EventsAt(ctx context.Context, topic string, adds []Add, partitions []int, out []EventAt) error
}

// Progress is how far a partition is applied, and by whom.
type Progress struct {
	Share
	// Member holds the partition until Until; "" if nobody does.
	Member string
	Until  time.Time
}

// Ledger is a database that keeps, beside edges and counters, how far each partition
// of a log has been applied to them. Offset, edges and counters change in one
// transaction, so a record counts exactly once, whatever crashes.
//
// A count's version here is {epoch, offset}: the count includes all records of its
// item's partition below the offset. The epoch grows when offsets go back
// ([Ledger.Rewind]) or the database has lost commits.
type Ledger interface {
	// Lease keeps the member alive, renews what it holds, gives it free partitions up
	// to a fair part among the living members, and takes away what is over that. It
	// returns all that it holds now. A partition never seen before begins at 0.
	Lease(ctx context.Context, ask LeaseAsk) ([]Share, error)
	// Leave gives everything back at once: a successor need not wait for the leases
	// to end.
	Leave(ctx context.Context, topic, member string) error
	// CommitWindow applies a window or nothing of it. ErrFenced if the member no longer
	// holds a share as the window says: then ask Lease which it holds. Otherwise the
	// errors are those of [Edges.Commit]. After ErrUncertain Lease tells by Next what
	// became of it, as of then: the window may still arrive, unless the member has left
	// before it asked, and then makes the next one ErrFenced.
	CommitWindow(ctx context.Context, w Window) (Committed, error)
	// Rewind has a partition applied again from an offset on, by whoever holds it
	// next: harmless, since all of it is replays. One that is not below Next changes
	// nothing.
	Rewind(ctx context.Context, topic string, partition int, to int64) error
	// Progress returns all partitions of the log that were ever leased.
	Progress(ctx context.Context, topic string) ([]Progress, error)

	// EdgesAt reads edges and the counters of their items, of one snapshot; partitions[i]
	// is that of edges[i]'s item, and out[i] answers it.
	EdgesAt(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []EdgeAt) error
	// CountsAt reads counters, of one snapshot, as EdgesAt does.
	CountsAt(ctx context.Context, topic string, keys []Key, partitions []int, out []CountRow) error
}
