package store

import (
	"bytes"
	"cmp"
	"context"
	"time"

	"likectl/pkg/likes"
)

// Add is one event of a tally.
type Add struct {
	Key
	Event likes.EventID
	// At is when the event reached the store, to the microsecond. The event's retention period starts at that time.
	At time.Time
}

// Compare orders events by counter, item type, item and event id. Events must
// be locked in this order to avoid deadlocks.
func (a Add) Compare(b Add) int {
	return cmp.Or(a.Key.Compare(b.Key), bytes.Compare(a.Event[:], b.Event[:]))
}

// Added is the result of an Add.
type Added struct {
	// New means that the event was not seen before and has now been counted.
	New bool
	// Accepted has the same meaning as [Written.Accepted].
	Accepted bool
	// Err has the same meaning as [Written.Err].
	Err error
	// Count and Version are the item's counter after the whole batch.
	Count   int64
	Version likes.CountVersion
}

// Tallies stores counters that sum events, such as views. It keeps the id of each event to detect duplicates. Its
// methods may run concurrently with each other and with those of [Edges].
type Tallies interface {
	// Add stores each new event and increments its counter, all in one durable transaction. The events must be sorted
	// by [Add.Compare], without duplicates. On success, out[i] is the result of adds[i]. The errors are those of
	// [Edges.Commit]. The dirty argument works like [Commit.Dirty].
	Add(ctx context.Context, adds []Add, dirty *int64, out []Added) error

	// Forget deletes up to limit events that are older than the given time, oldest first, and returns how many it
	// deleted. The counters keep their values.
	Forget(ctx context.Context, before time.Time, limit int) (int, error)
}
