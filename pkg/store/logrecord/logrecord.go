// Package logrecord defines the format of log records. A record is a JSON object, so
// other tools can read it.
//
//	{"v":1,"event_id":"0193…","user_id":"123","item_id":"456","item_type":"post","type":1,
//	 "action":"like","counter":"likes","timestamp":"2026-11-30T12:00:00.000001Z","clock":"892…","region":0}
//
// Ids and clocks are strings, since many JSON parsers have no 64-bit integers. The number in "type" determines
// the item type. The name in "item_type" is only for human readers, and may be missing. "first":true means
// that the writer knew of no earlier operation on the edge. This hint only makes the event cheaper to apply,
// and may be wrong or missing. "cause" marks events that come from an import, a merge or an erasure. "direct" marks a
// user's own unlike, as opposed to one that a vote implies.
//
// "v" is the format version. An event with a newer version is dead-lettered
// (tiers/tier3/deadletter), and can be replayed after an upgrade.
package logrecord

import (
	"errors"
	"fmt"
	"strconv"

	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
)

// Version is the format version that [Append] writes.
const Version = 1

// ErrVersion means that the event has a newer format version.
var ErrVersion = errors.New("an event of a version that this likectl does not know")

// ErrPoison marks a malformed record that no version can read.
var ErrPoison = errors.New("no event")

// Record is an operation in the log.
type Record struct {
	likes.Mutation
	// ID identifies the event. It is used to deduplicate views, shares and other tally
	// events. For likes and unlikes it is only informational.
	ID likes.EventID
	// TypeName is the item type's name, if it is known.
	TypeName string
	// Region is the number of the region that first accepted the operation.
	Region uint8
	// First is a hint that this is the edge's first operation.
	First bool
	// MayRepeat marks a like or an unlike that was accepted without knowing the edge's state. A repeated like keeps
	// its time, and either wins over a stored timestamp that is in the future.
	MayRepeat bool
}

// Of converts a mutation to an event. A Set or Clear must have its timestamp in m.Fixed, and gets the given event
// id. An Add keeps the event id that it already has.
func Of(m likes.Mutation, id likes.EventID, typeName string, region uint8) Record {
	if m.Op == likes.Add {
		id = m.Event
	}
	return Record{Mutation: m, ID: id, TypeName: typeName, Region: region}
}

// AppendKey appends the log record key for an item to b. The key is TYPE:ID, with both numbers in decimal.
func AppendKey(b []byte, item likes.Item) []byte {
	b = strconv.AppendInt(b, int64(item.Type), 10)
	return strconv.AppendInt(append(b, ':'), int64(item.ID), 10)
}

// ParseKey is the inverse of AppendKey. It returns ErrPoison for a malformed key.
func ParseKey(key []byte) (likes.Item, error) {
	for i, c := range key {
		if c != ':' {
			continue
		}
		t, err := parseType(key[:i])
		if err != nil {
			break
		}
		id, err := likes.ParseID(key[i+1:])
		if err != nil {
			break
		}
		return likes.Item{Type: t, ID: likes.ItemID(id)}, nil
	}
	return likes.Item{}, poison("the key %.40q is not TYPE:ID", key)
}

// ParseIn decodes the value of a log record into a mutation. It checks that the mutation is for the given item, which
// comes from the record's key, and that the layout puts it in the partition that it was read from. All errors are
// permanent: ErrVersion, ErrPoison or likes.ErrInvalid.
func ParseIn(l shard.Layout, item likes.Item, value []byte, partition int) (likes.Mutation, error) {
	e, err := RecordIn(l, item, value, partition)
	return e.Mutation, err
}

// RecordIn is like [ParseIn], but returns the whole event.
func RecordIn(l shard.Layout, item likes.Item, value []byte, partition int) (Record, error) {
	e, err := Parse(value)
	switch {
	case err != nil:
		return Record{}, err
	case e.Edge.Item != item:
		return Record{}, likes.Errorf(likes.ErrInvalid, "the key names item %d:%d and the event item %d:%d", item.Type, item.ID, e.Edge.Item.Type, e.Edge.Item.ID)
	case !l.Accepts(partition, e.Edge):
		return Record{}, likes.Errorf(likes.ErrInvalid, "item %d:%d belongs to partition %d", item.Type, item.ID, l.Partition(e.Edge))
	}
	return e, nil
}

func parseType(digits []byte) (likes.ItemType, error) {
	n, err := likes.ParseID(digits)
	if err != nil || n > 1<<15-1 {
		return 0, poison("the item type %.40q is not a number from 1 to 32767", digits)
	}
	return likes.ItemType(n), nil
}

func poison(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrPoison}, args...)...)
}
