package store

import (
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
)

// SlotState determines which writes a slot's items accept.
type SlotState uint8

const (
	// SlotSettled allows all writes.
	SlotSettled SlotState = iota
	// SlotMoving marks a slot that is being copied to another database. Writes
	// that bypass the log are rejected, because they might miss the copy.
	SlotMoving
	// SlotFrozen marks the last step of a move. The slot's log partition is not applied while the final rows are copied.
	// A database freezes all slots of a partition together. The partition's offset is the version of the counts in all
	// those slots, so it cannot advance for only some of them.
	SlotFrozen
)

// FreezeTTL is how long [SlotFrozen] stays in effect unless it is renewed. The limit lets aggregation resume if the
// process that moves the slots dies.
const FreezeTTL = time.Minute

// SlotMap assigns slots to databases. Every database has a copy, and the
// highest version wins.
type SlotMap struct {
	// Version is 1 for the first map, and 0 if no map has been stored.
	Version int64
	// Home maps each slot to the database that owns it. That database applies the slot's log records and serves its reads.
	Home   shard.Map
	States [shard.Slots]SlotState
	// Epochs holds a minimum epoch for each database. A cache entry is invalid if its epoch is below the minimum of its
	// item's database, because the entry may come from a database that owned the item earlier. If a database's element is
	// zero or missing, any epoch is valid.
	Epochs []likes.Epoch
	// Cluster is the database that this copy was read from. Age is how long the
	// copy had been stored there.
	Cluster int
	Age     time.Duration
}

// Epoch returns the given database's element of [SlotMap.Epochs], or 0 if it has none.
func (m *SlotMap) Epoch(cluster int) likes.Epoch {
	if cluster >= len(m.Epochs) {
		return 0
	}
	return m.Epochs[cluster]
}

// In returns the slots that are in the given state.
func (m *SlotMap) In(state SlotState) (set shard.Set) {
	for s, is := range m.States {
		set[s] = is == state
	}
	return set
}

// Placing is a request to install a newer slot map in a database. It forces the aggregators of the affected partitions
// to reload the map.
type Placing struct {
	// Map is the map to install. Map.Cluster must be the number of the receiving database. A database's number never changes.
	Map SlotMap
	// Topic is the log's topic, and Partitions is its number of partitions.
	Topic      string
	Partitions int
	// Fence lists the partitions whose leases are revoked, with the offset at which each partition resumes.
	Fence []SlotOffset
	// LeastEpoch, if nonzero, raises the epoch of the database's counts ([likes.CountVersion]) above this value.
	// Rewinding a partition also raises the epoch.
	LeastEpoch likes.Epoch
	// NewEpoch raises the epoch unconditionally, so that readers notice the new
	// map.
	NewEpoch bool
}

// SlotOffset is the offset at which a partition resumes.
type SlotOffset struct {
	Partition int
	// To is the new offset, or -1 to keep the current one. The offset moves forward only if Ahead is set. Moving forward
	// skips records, so set Ahead only if the database needs this partition for no slots except those being moved.
	To    int64
	Ahead bool
}

// Placed is the result of a [Placing].
type Placed struct {
	// Next holds each partition's first unapplied offset at the time when the map was installed.
	Next []int64
	// Epoch is the database's epoch after the map was installed.
	Epoch likes.Epoch
}

// SlotMaps stores a database's copy of the slot map.
//
// An aggregator loads the map after it acquires a lease. PlaceSlots revokes the affected leases in the same transaction
// that stores the new map. A window built from an old map is therefore rejected with ErrFenced.
type SlotMaps interface {
	// SlotMap returns the database's copy of the map, and the database's epoch. The map's version is 0 if no map is stored.
	SlotMap(ctx context.Context) (m SlotMap, epoch likes.Epoch, err error)
	// PlaceSlots applies a [Placing] in one transaction. If this version of the map is already stored, PlaceSlots changes
	// nothing and returns the result of the earlier call. It returns ErrFenced if a newer map is stored, and ErrInvalid
	// if p.Map.Cluster is not the number of this database.
	PlaceSlots(ctx context.Context, p Placing) (Placed, error)
}

// SlotEdge is a register with its edge.
type SlotEdge struct {
	likes.Edge
	likes.Register
}

// Write returns a replay that copies this register to another database.
func (e SlotEdge) Write() Write {
	return Write{Edge: e.Edge, Liked: e.Liked, Clock: e.Clock, LikedAt: e.LikedAt}
}

// SlotPage is one page of a scan over the rows of some slots, sorted by key. It
// may be empty even though the scan continues.
type SlotPage[Row, Key any] struct {
	Rows []Row
	// Next is the position of the next page, if More is set.
	Next Key
	More bool
}

// SlotTable identifies a table that is partitioned by slot.
type SlotTable uint8

// The tables, in the order in which their rows are deleted. Edges are deleted before counters.
const (
	SlotEdges SlotTable = iota
	SlotCounters
	SlotEvents
	SlotEnd // all tables are done
)

// SlotCursor is the progress of [SlotRows.DropSlots]. The zero value is the
// start.
type SlotCursor struct {
	Table SlotTable
	Edge  likes.Edge
	Event Add
}

// SlotSize is the size of a slot.
type SlotSize struct {
	// Counters and Edges are the numbers of counters and of liked edges.
	Counters, Edges int64
}

// SlotRows reads and writes the rows of slots, even if another database owns the slots. Limits bound the rows examined,
// not the rows returned. All methods are safe for concurrent use, and each call is one snapshot or transaction.
type SlotRows interface {
	// SlotEdges scans the slots' registers, including tombstones, in the order of
	// [likes.Edge.Compare].
	SlotEdges(ctx context.Context, of *shard.Set, after likes.Edge, limit int) (SlotPage[SlotEdge, likes.Edge], error)
	// SlotEvents scans the slots' unexpired tally events, in the order of [CompareEvents].
	SlotEvents(ctx context.Context, of *shard.Set, after Add, limit int) (SlotPage[Add, Add], error)
	// SlotCounters scans the slots' counters, in key order.
	SlotCounters(ctx context.Context, of *shard.Set, after Key, limit int) (SlotPage[Counted, Key], error)
	// PutEvents records events without counting them, and skips existing ones.
	PutEvents(ctx context.Context, adds []Add) error
	// PutTallies overwrites tallies with values copied from another database. The values must be sorted. Counters that
	// have edges are not copied, because they are derived from those edges.
	PutTallies(ctx context.Context, counts []Counted) error
	// DropSlots deletes rows of slots that have moved to another database, and
	// returns how many. If this database's map says that it still owns one of the
	// slots, it deletes nothing and returns ErrInvalid.
	DropSlots(ctx context.Context, of *shard.Set, after SlotCursor, limit int) (SlotCursor, int, error)
	// SlotSizes measures every slot in one scan of the counters. It also returns
	// the total bytes of the edge, counter and event tables with their indexes.
	SlotSizes(ctx context.Context) ([shard.Slots]SlotSize, int64, error)
}

// SlotMover stores the progress of a move of slots between databases. Only one move runs at a time, and its record is
// kept in the first database.
type SlotMover interface {
	// LockMove takes the exclusive lock for moving slots, and holds it until
	// release is called or the process dies. It returns ErrOverloaded if the lock
	// is taken.
	LockMove(ctx context.Context) (release func(), err error)
	// Move returns the record of the current move, or nil if there is none.
	Move(ctx context.Context) ([]byte, error)
	// PutMove durably replaces the record. A nil record deletes it.
	PutMove(ctx context.Context, record []byte) error
}

// CounterChange says that a row of a counter was written while its slot was moving.
type CounterChange struct {
	Key
	// Shard tells the rows of one counter apart, and Stamp the writes of one row.
	Shard int16
	Stamp int64
}

// CounterWatcher lists the counters of moving slots that have changed, whoever changed them. The list has one entry for
// each row, and stops growing when the database's map shows the slots as settled.
type CounterWatcher interface {
	// WatchCounters begins an empty list. It returns [errors.ErrUnsupported] if the role may not do so.
	WatchCounters(ctx context.Context) error
	// CounterWatch returns a text that stays the same as long as the list has missed no change.
	CounterWatch(ctx context.Context) (string, error)
	// ChangedCounters returns up to limit entries that follow the given one, in key order.
	ChangedCounters(ctx context.Context, after CounterChange, limit int) ([]CounterChange, error)
	// MarkCounters lists distinct counters as if they had changed.
	MarkCounters(ctx context.Context, keys []Key) error
	// SettleCounters removes entries, except those whose rows have been written or marked again since they were read.
	SettleCounters(ctx context.Context, changes []CounterChange) error
	// UnwatchCounters removes the list, if there is one.
	UnwatchCounters(ctx context.Context) error
}
