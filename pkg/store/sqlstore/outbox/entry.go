package outbox

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Kind is the first byte of an outbox row. The rest of the row holds the length of the encoded [Causes] in four bytes,
// then the causes, and then the entries. The Postgres triggers write the same format.
type Kind byte

// The kinds of outbox rows. A row of kind SQL has entries for edges in the SQL database. A row of kind Registers has
// entries for edges in [store.Registers]. Rows of the other kinds are markers without entries.
const (
	SQL       Kind = 1
	Registers Kind = 2

	Barrier Kind = 3
	// The following markers switch the source of the change feed between tiers 3 and 4; pkg/changes explains how.
	HoldOld      Kind = 4
	HoldBoth     Kind = 5
	UseSQL       Kind = 6
	UseRegisters Kind = 7
)

// Use returns the marker that selects the source of the feed: UseRegisters if registers is true, and otherwise UseSQL.
func Use(registers bool) Kind {
	if registers {
		return UseRegisters
	}
	return UseSQL
}

// Row encodes an outbox row with an empty [Causes] section. Each entry must therefore carry its own cause.
func (k Kind) Row(entries []byte) []byte { return append([]byte{byte(k), 0, 0, 0, 0}, entries...) }

// State is when a like began, in microseconds since 2000 as in Postgres, or [NotLiked].
type State int64

// NotLiked is the state of an edge without a like.
const NotLiked State = math.MinInt64

const epoch = 946_684_800_000_000

// LikedAt returns the state of a like that began at t.
func LikedAt(t time.Time) State { return State(t.UnixMicro() - epoch) }

// StateOf returns the state of a register.
func StateOf(r likes.Register) State {
	if !r.Liked {
		return NotLiked
	}
	return LikedAt(r.LikedAt)
}

// Liked reports whether there is a like.
func (s State) Liked() bool { return s != NotLiked }

// Time returns when the like began.
func (s State) Time() time.Time { return time.UnixMicro(int64(s) + epoch).UTC() }

// Entry is a write that was applied to an edge, whether or not it changed the state. A tally event is encoded as if it
// were a new like, with the two halves of the event id in User and Clock.
type Entry struct {
	likes.Edge
	// Clock is [store.Gone] if the edge was deleted with its user.
	Clock         likes.Clock
	Before, After State
	Cause         likes.Cause
	// Anonymous means that User has been replaced by a keyed hash of the edge.
	Anonymous bool
	Ordinal   Ordinal
}

// Ordinal says whether a write is the first on its edge, apart from unlikes of nothing. It is 0 in the entries of earlier releases.
type Ordinal uint8

// The ordinals, as bits of an entry's last byte.
const (
	FirstWrite Ordinal = 0x10
	LaterWrite Ordinal = 0x20
)

// Written returns the entry of a write.
func Written(e likes.Edge, before, after likes.Register, cause likes.Cause) Entry {
	entry := Entry{Edge: e, Clock: after.Clock, Before: StateOf(before), After: StateOf(after), Cause: cause, Ordinal: LaterWrite}
	if !before.Liked && (before.Clock == 0 || likes.IsNeverLiked(before.LikedAt)) {
		entry.Ordinal = FirstWrite
	}
	return entry
}

// Counted returns the entry of a tally's event.
func Counted(a store.Add) Entry {
	e := likes.Edge{Counter: a.Counter, Item: a.Item, User: likes.UserID(binary.BigEndian.Uint64(a.Event[:]))}
	return Entry{Edge: e, Clock: likes.Clock(binary.BigEndian.Uint64(a.Event[8:])), Before: NotLiked, After: LikedAt(a.At)}
}

// Flipped reports whether the entry is a like or an unlike that changed its edge.
func (e Entry) Flipped() bool { return e.Before.Liked() != e.After.Liked() && !e.Counter.IsTally() }

// Erased reports whether the entry deleted the edge of an erased or merged user.
func (e Entry) Erased() bool { return e.Clock == store.Gone && !e.Counter.IsTally() }

// EntrySize is the length of an encoded entry.
const EntrySize = 2 + 2 + 5*8 + 1

const causeBits, anonymousBit = 3 | byte(likes.ByRetraction), 4

// Append appends the encoded entry.
func (e Entry) Append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(e.Counter)<<16|uint32(e.Item.Type))
	for _, n := range [...]int64{int64(e.Item.ID), int64(e.User), int64(e.Clock), int64(e.Before), int64(e.After)} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	flags := byte(e.Cause) | byte(e.Ordinal)
	if e.Anonymous {
		flags |= anonymousBit
	}
	return append(b, flags)
}

// Entries decodes a sequence of entries.
func Entries(b []byte) []Entry {
	all := make([]Entry, 0, len(b)/EntrySize)
	for ; len(b) >= EntrySize; b = b[EntrySize:] {
		word := func(n int) uint64 { return binary.BigEndian.Uint64(b[4+8*n:]) }
		item, flags := likes.Item{Type: likes.ItemType(binary.BigEndian.Uint16(b[2:])), ID: likes.ItemID(word(0))}, b[EntrySize-1]
		all = append(all, Entry{
			Edge:  likes.Edge{Counter: likes.Counter(binary.BigEndian.Uint16(b)), Item: item, User: likes.UserID(word(1))},
			Clock: likes.Clock(word(2)), Before: State(word(3)), After: State(word(4)),
			Cause: likes.Cause(flags & causeBits), Anonymous: flags&anonymousBit != 0, Ordinal: Ordinal(flags) & (FirstWrite | LaterWrite),
		})
	}
	return all
}

// Causes encodes the [likes.Cause] of each write. The database trigger that writes the outbox row needs this list,
// because the edges table does not store causes. The result holds the cause of the first write, followed by an [Entry]
// for each write with a different cause.
func Causes(ws []store.Write) []byte {
	if len(ws) == 0 {
		return nil
	}
	b := []byte{byte(ws[0].Cause)}
	for i := range ws {
		if ws[i].Cause != ws[0].Cause {
			b = Entry{Edge: ws[i].Edge, Cause: ws[i].Cause}.Append(b)
		}
	}
	return b
}

// Decode returns the kind and the entries of an outbox row.
func Decode(row []byte) (Kind, []Entry) {
	end := 5 + binary.BigEndian.Uint32(row[1:])
	causes, entries := row[5:end], Entries(row[end:])
	others := Entries(causes[min(1, len(causes)):]) // sorted by edge, like the writes passed to Causes
	for i := range entries {
		e := &entries[i]
		if at, ok := slices.BinarySearchFunc(others, e.Edge, Entry.Compare); ok {
			e.Cause = others[at].Cause
		} else if len(causes) > 0 {
			e.Cause = likes.Cause(causes[0])
		}
		if e.Erased() && e.Cause != likes.ByMerge {
			e.Cause = likes.ByErasure
		}
	}
	return Kind(row[0]), entries
}
