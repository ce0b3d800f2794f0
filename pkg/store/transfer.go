package store

import (
	"context"
	"encoding/binary"
	"time"

	"likectl/pkg/likes"
)

// Transfer gives import and export access to data other than edges.
type Transfer interface {
	// Contents reports which data the store holds besides likes and saves.
	Contents(ctx context.Context) (Contents, error)
	// SetStartingTotals records the values that tallies had in a previous system.
	// Each counter moves by the difference from its previous starting total, so
	// the call is idempotent. changed[i] belongs to totals[i]. After an error,
	// some totals may have been set.
	SetStartingTotals(ctx context.Context, totals []StartingTotal) (changed []bool, err error)
}

// Contents reports which kinds of data a store holds.
type Contents struct {
	// RestrictedItems is true if any item is not public, is not live, is locked, or hides its counts.
	RestrictedItems bool `json:"restricted_items"`
	// Items is true if any item is registered, for example with an owner.
	Items    bool `json:"items"`
	Blocks   bool `json:"blocks"`
	Follows  bool `json:"follows"`
	Erasures bool `json:"erasures"`
	Views    bool `json:"views"`
	Shares   bool `json:"shares"`
	// Tallies is true if a configured tally has a count. Views and shares are not included.
	Tallies bool `json:"tallies"`
	// HadFollows is true if follows were ever loaded in batches. The databases themselves leave it false.
	HadFollows bool `json:"had_follows"`
}

// Or returns the contents of two stores together.
func (c Contents) Or(o Contents) Contents {
	return Contents{
		c.RestrictedItems || o.RestrictedItems, c.Items || o.Items, c.Blocks || o.Blocks, c.Follows || o.Follows,
		c.Erasures || o.Erasures, c.Views || o.Views, c.Shares || o.Shares, c.Tallies || o.Tallies, c.HadFollows || o.HadFollows,
	}
}

// MaxStartingTotal is the greatest starting total.
const MaxStartingTotal = 1_000_000_000_000_000

// StartingTotal is the part of a tally that was counted by a previous system, or for an item that was merged into this one.
//
// The total is stored as an event of the tally, so that any code that moves or copies a tally includes it. The event's
// id is [StartingTotal.Event]. The event's time encodes the total, as N microseconds after the start of the year 3000.
// Such a late time also keeps the event from expiring.
type StartingTotal struct {
	Key
	N int64
	// From is the item whose tally was merged into this tally. It is zero for an imported total. A tally has at most one
	// starting total for each value of From.
	From likes.Item
}

// Event returns the id of the event that stores the total.
func (t StartingTotal) Event() likes.EventID {
	e := StartingEvent()
	if t.From != (likes.Item{}) {
		binary.BigEndian.PutUint16(e[6:], uint16(t.From.Type)) // the top bit is 0 here, but 1 in an imported total's id
		binary.BigEndian.PutUint64(e[8:], uint64(t.From.ID))
	}
	return e
}

// startingEpoch is the start of the year 3000, in Unix microseconds. A starting total of N is stored as an event whose
// time is N microseconds later.
const startingEpoch = 32503680000_000000

// StartingEvent returns the event id under which starting totals are stored.
func StartingEvent() likes.EventID {
	return likes.EventID{'l', 'i', 'k', 'e', 'c', 't', 0x80, 0, 0x80, 0, 't', 'o', 't', 'a', 'l', 0}
}

// At returns the time of the event that stores the total. This is not a real time: it encodes t.N as microseconds after
// the start of the year 3000.
func (t StartingTotal) At() time.Time { return time.UnixMicro(startingEpoch + t.N).UTC() }

// StartingTotalAt is the inverse of [StartingTotal.At]: it decodes a total from an event's time. It returns 0 for a time
// before the year 3000. Such a time occurs if a client has sent a real event with the id reserved for totals.
func StartingTotalAt(at time.Time) int64 { return max(at.UnixMicro()-startingEpoch, 0) }

// CheckStartingTotals returns ErrInvalid unless there are 1 to [likes.MaxApply] valid totals, for distinct tallies.
func CheckStartingTotals(totals []StartingTotal) error {
	if err := likes.CheckApply(len(totals)); err != nil {
		return err
	}
	seen := make(map[Key]bool, len(totals))
	for i, t := range totals {
		if !t.Counter.IsTally() || t.Item.Validate() != nil || t.N < 0 || t.N > MaxStartingTotal || seen[t.Key] {
			return likes.Errorf(likes.ErrInvalid, "totals[%d] is %d %v of %v; want 0 to %d views or shares, once per item",
				i, t.N, t.Counter, t.Item, MaxStartingTotal)
		}
		seen[t.Key] = true
	}
	return nil
}
