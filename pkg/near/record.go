package near

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"sync"
	"time"

	"likectl/pkg/internal/capped"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// recordCounters is the number of counters that share a record. An item with more counters in use has several records.
const recordCounters = 16

// recordKey holds an item's id and type, and which of the item's records is meant. Bytes need no padding.
type recordKey [11]byte

// record holds the counts of one item. Bit n of each mask stands for the n-th counter of the record.
type record struct {
	// era and expires apply to the unchanged counts: the watch.era in which they were read, and the second at which the
	// oldest of them reaches its maximum age.
	era, expires uint32
	// seen marks the counts that were ever offered, stored those that fit in data, and unchanged the stored counts for
	// which no change has been reported since they were read.
	seen, stored, unchanged uint16
	// data has varints: the epoch, and then each stored count with the difference between its version and the previous one.
	data [54]byte
}

type unpacked [recordCounters]store.CellValue

func (r *record) unpack(to *unpacked) {
	epoch, at := binary.Varint(r.data[:])
	var version int64
	for left := r.stored; left != 0; left &= left - 1 {
		n, size := binary.Varint(r.data[at:])
		step, more := binary.Varint(r.data[at+size:])
		at, version = at+size+more, version+step
		to[bits.TrailingZeros16(left)] = store.CellValue{Epoch: likes.Epoch(epoch), Version: version, N: n}
	}
}

// set stores the n-th count. It drops the counts of other epochs, and those that no longer fit.
func (r *record) set(n uint32, v store.CellValue, unchanged bool) {
	var all unpacked
	r.unpack(&all)
	all[n], r.seen, r.unchanged = v, r.seen|1<<n, r.unchanged&^(1<<n)
	if unchanged {
		r.unchanged |= 1 << n
	}
	b := binary.AppendVarint(make([]byte, 0, len(r.data)+2*binary.MaxVarintLen64), int64(v.Epoch))
	var version int64
	left := r.stored | 1<<n
	for r.stored = 0; left != 0; left &= left - 1 {
		c := &all[bits.TrailingZeros16(left)]
		if longer := binary.AppendVarint(binary.AppendVarint(b, c.N), c.Version-version); c.Epoch == v.Epoch && len(longer) <= len(r.data) {
			b, version, r.stored = longer, c.Version, r.stored|left&-left
		}
	}
	copy(r.data[:], b)
	r.unchanged &= r.stored
}

// recordShard is a separately locked part of the records.
type recordShard struct {
	mu sync.Mutex
	// A slot's Tag is the number of reads left until the item counts as popular, or 0.
	capped.Table[recordKey, record]
	// reported holds the time of the last reported change, by hash. It covers the counts that were being read at that time.
	reported [1024]time.Duration
}

// place locates a record.
type place struct {
	*recordShard
	hash uint32
	key  recordKey
}

func (p *place) slot() *capped.Slot[recordKey, record] { return p.Get(p.hash, p.key) }
func (p *place) lastReport() *time.Duration            { return &p.reported[int(p.hash>>1)%len(p.reported)] }

// lock locks the shard of the record that holds the counter with the given position.
//
//nolint:gosec // the conversions preserve all bits
func (c *Counts) lock(item likes.Item, position uint32) (p place) {
	binary.LittleEndian.PutUint64(p.key[:], uint64(item.ID))
	binary.LittleEndian.PutUint16(p.key[8:], uint16(item.Type))
	p.key[10] = byte(position / recordCounters)
	hash := c.recent.hash(store.Key{Counter: likes.Counter(p.key[10]), Item: item})
	p.recordShard, p.hash = &c.records[hash%shards], uint32(hash>>32)|1
	p.mu.Lock()
	return p
}

// position numbers the counters in the order of their first use, so that those in use share a record.
func (c *Counts) position(counter likes.Counter) uint32 {
	known := &c.positions[counter&0xff]
	if known.Load() == 0 {
		c.numbering.Lock()
		defer c.numbering.Unlock()
		if known.CompareAndSwap(0, c.numbered+1) {
			c.numbered++
		}
	}
	return known.Load() - 1
}

// selection names the requested counters that share a record.
type selection struct {
	first uint32 // the position of the record's first counter
	mask  uint16
}

// selections returns the counters' positions, and groups the counters by record.
func (c *Counts) selections(counters []likes.Counter) (positions []uint32, all []selection) {
	positions = make([]uint32, len(counters))
	for n, counter := range counters {
		positions[n] = c.position(counter)
		bit := positions[n] % recordCounters
		at := slices.IndexFunc(all, func(s selection) bool { return s.first == positions[n]-bit })
		if at < 0 {
			at, all = len(all), append(all, selection{first: positions[n] - bit})
		}
		all[at].mask |= 1 << bit
	}
	return positions, all
}
