// Package records keeps all that a process knows about an item in one place: its text id, its visibility and its counts.
//
// A lookup in a large table mostly waits for memory. A request therefore copies the records of its items once, into a
// [Page]. Packages ids, visibility and near each own one part of a record, and decide whether that part is still valid.
// Package preload reads all parts together, so they expire together.
package records

import (
	"encoding/binary"
	"math/bits"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/cache/capped"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
)

// Shards is the number of separately locked parts of a table.
const Shards = 64

// firstText is ids.FirstItem, the lowest key of an item's text id.
const firstText = 1 << 61

// Record holds one item. The zero value of each part means that it is not cached.
type Record struct {
	Name   Name
	Facts  Facts
	Counts Counts
	// loaded holds the second at which all parts were last read together, and usedBit. It is 0 if they never were.
	loaded uint32
}

// Name is the digest of the text id that owns the item's key.
type Name struct {
	Digest int64
	Read   journal.Packed
}

// Facts is an item's row in the catalog, or its absence.
type Facts struct {
	Read                                       journal.Packed
	Owner                                      likes.UserID
	Level, State                               uint8
	Cached, Known, HideCounts, Locked, Standby bool
}

// Counts holds up to 16 counts. Bit n of each mask stands for the n-th of them.
type Counts struct {
	// Era and Expires apply to the unchanged counts: the period without a gap in the log of changes in which they were
	// read, and the second at which the oldest of them reaches its maximum age.
	Era, Expires uint32
	// Seen marks the counts that were ever offered, Stored those that fit in Data, and Unchanged the stored counts that
	// follow the log of changes. Shared marks those that were read from the shared cache.
	Seen, Stored, Unchanged, Shared uint16
	// Data has varints: the epoch, and then each stored count with the difference between its version and the previous one.
	Data [52]byte
}

// key holds an item's id and type, and which of the item's records is meant. Bytes need no padding.
type key [11]byte

//nolint:gosec // the conversions preserve all bits
func (k key) item() likes.Item {
	return likes.Item{
		ID:   likes.ItemID(binary.LittleEndian.Uint64(k[:])),
		Type: likes.ItemType(binary.LittleEndian.Uint16(k[8:])),
	}
}

// Slot is a record in its table. Its Tag is the number of reads left until the item counts as popular, or 0.
type Slot = capped.Slot[key, Record]

type shard struct {
	mu sync.Mutex
	capped.Table[key, Record]
}

// Table is a bounded table of records. It is safe for concurrent use.
type Table struct {
	shards [Shards]shard
	seeds  [3]uint64
	origin time.Time
	// extended is the time by which records outlive journal.MaxAge.
	extended atomic.Int64
}

// New returns a table for the given number of items. It grows as needed.
func New(items int) *Table {
	t := &Table{seeds: [3]uint64{rand.Uint64(), rand.Uint64(), rand.Uint64()}, origin: time.Now()} //nolint:gosec // the runtime seeds this generator randomly
	for i := range t.shards {
		t.shards[i].Reset(items/Shards + 1)
	}
	return t
}

// Place is a locked place in a table.
type Place struct {
	// Shard and Hash let a caller keep data of its own under the same lock.
	Shard int
	Hash  uint32
	in    *shard
	key   key
}

// Mix is a step of a hash function.
func Mix(x, y uint64) uint64 {
	hi, lo := bits.Mul64(x, y)
	return hi ^ lo
}

// Lock locks the place of an item's record. Part 0 has the text id and the facts; further parts have only more counts.
//
//nolint:gosec // the conversions preserve all bits
func (t *Table) Lock(item likes.Item, part uint8) (p Place) {
	binary.LittleEndian.PutUint64(p.key[:], uint64(item.ID))
	binary.LittleEndian.PutUint16(p.key[8:], uint16(item.Type))
	p.key[10] = part
	if item.ID >= firstText {
		item.Type = 0 // a text id has no type, and must find the records of all types
	}
	hash := Mix(Mix(uint64(item.ID)^t.seeds[0], (uint64(item.Type)<<8|uint64(part))^t.seeds[1]), t.seeds[2])
	p.Shard = int(hash % Shards)
	p.Hash = uint32(hash>>32) | 1
	p.in = &t.shards[p.Shard]
	p.in.mu.Lock()
	return p
}

// Unlock ends the access to the place and its slot.
func (p *Place) Unlock() { p.in.mu.Unlock() }

// Use returns the slot or nil, and protects it from eviction for a while.
func (p *Place) Use() *Slot { return p.in.Get(p.Hash, p.key) }

// Peek returns the slot or nil.
func (p *Place) Peek() *Slot { return p.in.Peek(p.Hash, p.key) }

// Make returns the slot, which it adds if needed.
func (p *Place) Make() *Slot {
	if s := p.Peek(); s != nil {
		return s
	}
	p.in.Add(p.Hash, p.key, Record{})
	return p.Peek()
}

// Names calls f with the text id in each record that has the given key, whatever its type.
func (t *Table) Names(id int64, f func(*Name)) {
	p := t.Lock(likes.Item{ID: likes.ItemID(id)}, 0)
	defer p.Unlock()
	for k, s := range p.in.Hashed(p.Hash) {
		if [8]byte(k[:]) == [8]byte(p.key[:]) && k[10] == 0 {
			f(&s.Value.Name)
		}
	}
}
