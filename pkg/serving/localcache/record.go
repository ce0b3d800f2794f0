package localcache

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"time"

	"likectl/pkg/base/cache/records"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// recordCounters is the number of counters that share a record. An item with more counters in use has several records.
const recordCounters = 16

type unpacked [recordCounters]store.CacheValue

func unpack(r *records.Counts, to *unpacked) {
	epoch, at := binary.Varint(r.Data[:])
	var version int64
	for left := r.Stored; left != 0; left &= left - 1 {
		n, size := binary.Varint(r.Data[at:])
		step, more := binary.Varint(r.Data[at+size:])
		at += size + more
		version += step
		to[bits.TrailingZeros16(left)] = store.CacheValue{Epoch: likes.Epoch(epoch), Version: version, N: n}
	}
}

func countIn(r *records.Counts, n uint32) store.CacheValue {
	var all unpacked
	unpack(r, &all)
	return all[n]
}

// storeCount stores the n-th count. It drops the counts of other epochs, and those that no longer fit.
func storeCount(r *records.Counts, n uint32, v store.CacheValue, unchanged bool) {
	var all unpacked
	unpack(r, &all)
	all[n] = v
	pack(r, &all, r.Stored|1<<n, v.Epoch)
	r.Seen |= 1 << n
	r.Unchanged &^= 1 << n
	if unchanged {
		r.Unchanged |= 1 << n
	}
	r.Unchanged &= r.Stored
}

// pack stores the counts that the mask selects, if they are of the epoch and fit.
func pack(r *records.Counts, all *unpacked, mask uint16, epoch likes.Epoch) {
	data := make([]byte, 0, len(r.Data)+2*binary.MaxVarintLen64)
	data = binary.AppendVarint(data, int64(epoch))
	r.Stored = 0
	var version int64
	for left := mask; left != 0; left &= left - 1 {
		n := bits.TrailingZeros16(left)
		count := &all[n]
		longer := binary.AppendVarint(data, count.N)
		longer = binary.AppendVarint(longer, count.Version-version)
		if count.Epoch != epoch || len(longer) > len(r.Data) {
			continue
		}
		data = longer
		version = count.Version
		r.Stored |= 1 << n
	}
	copy(r.Data[:], data)
}

// reports holds the times of the last reported changes of the records that share a hash. They cover the counts that were
// being read at those times. A key comes alone after a repair or a deletion, which versions do not order.
type reports struct{ any, alone time.Duration }

func (c *Counts) reports(p *records.Place) *reports {
	return &c.reported[p.Shard][int(p.Hash>>1)%len(c.reported[0])]
}

// lock locks the record that holds the counter with the given position.
func (c *Counts) lock(item likes.Item, position uint32) records.Place {
	return c.records.Lock(item, uint8(position/recordCounters)) //nolint:gosec // there are at most 256 positions
}

// lockCount locks the record that holds a count, and returns the count's number in it.
func (c *Counts) lockCount(k store.Key) (records.Place, uint32) {
	position := c.position(k.Counter)
	return c.lock(k.Item, position), position % recordCounters
}

// Counters returns the counters that have been in use.
func (c *Counts) Counters() (all []likes.Counter) {
	for counter := likes.Counter(1); int(counter) < len(c.positions); counter++ {
		if c.positions[counter].Load() != 0 {
			all = append(all, counter)
		}
	}
	return all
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
			at = len(all)
			all = append(all, selection{first: positions[n] - bit})
		}
		all[at].mask |= 1 << bit
	}
	return positions, all
}
