package near

import (
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/journal"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Count is a count in the in-process cache.
type Count struct {
	store.CellValue
	// AsOf is the time up to which the count is current, in Unix microseconds by the service's clock; 0 if unknown.
	AsOf int64
	// Stored means that the count came directly from the database. Stale means that it is only the last known value.
	Stored, Stale bool
}

// OlderCount orders the values of one count.
func OlderCount(a, b Count) bool { return a.Before(b.CellValue) }

// Counts is the in-process cache of counts. It serves a count for the TTL after reading it, and beyond that until
// [Counts.Poll] reports a change. It is safe for concurrent use.
type Counts struct {
	// recent orders concurrent reads and writes. Each value that it accepts is copied to its item's record, which takes a
	// quarter of the space.
	recent  *Cache[store.Key, Count]
	records [shards]recordShard
	watch   atomic.Pointer[watch]
	popular chan []store.Key

	numbering sync.Mutex
	numbered  uint32
	positions [256]atomic.Uint32
}

// NewCounts returns a cache with records for the given number of items.
func NewCounts(recent *Cache[store.Key, Count], items int) *Counts {
	c := &Counts{recent: recent, popular: make(chan []store.Key, popularBatch)}
	for i := range c.records {
		c.records[i].Reset(items/shards + 1)
	}
	c.watch.Store(new(watch))
	return c
}

func (c *Counts) now() time.Duration { return time.Since(c.recent.origin) }

// Page calls accept for each count of the items that is fresh. It returns the keys that were missing, expired or not
// accepted, and their indexes as in [likes.PageReader]. The generation is as in [Counts.Poll]. The first read after
// [Counts.Load] has Stored set.
func (c *Counts) Page(
	generation int64, counters []likes.Counter, items []likes.Item, accept func(at int, k store.Key, v *Count) bool,
) (missing []store.Key, at []int) {
	w, now := c.watch.Load(), c.now()
	watched := w.current(generation, now)
	positions, selections := c.selections(counters)
	var values unpacked
	var v Count
	for _, s := range selections {
		for i, item := range items {
			unchanged, loaded := uint16(0), false
			p := c.lock(item, s.first)
			if slot := p.slot(); slot != nil {
				if loaded = slot.Tag == popularReads; watched && w.covers(&slot.Value, now) {
					unchanged = slot.Value.unchanged
					slot.Value.unpack(&values)
				}
				c.noteRead(&slot.Tag, counters, item)
			}
			p.mu.Unlock()
			for n, position := range positions {
				k, bit := store.Key{Counter: counters[n], Item: item}, position-s.first
				if bit >= recordCounters {
					continue
				}
				fresh := unchanged&(1<<bit) != 0
				if fresh {
					v = Count{CellValue: values[bit], AsOf: w.asOf}
				} else {
					v, fresh = c.recent.Fresh(k, c.recent.origin.Add(now))
				}
				if v.Stored = loaded; !fresh || !accept(n*len(items)+i, k, &v) {
					missing, at = append(missing, k), append(at, n*len(items)+i)
				}
			}
		}
	}
	return missing, at
}

// Fresh is [Cache.Fresh]. It returns only counts that were read or written within the TTL.
func (c *Counts) Fresh(k store.Key, now time.Time) (Count, bool) { return c.recent.Fresh(k, now) }

// Disputes is [Cache.Disputes].
func (c *Counts) Disputes(k store.Key, v Count, at time.Time) bool {
	return c.recent.Disputes(k, v, at)
}

// Last returns the last known value of a count, even if it has expired.
func (c *Counts) Last(k store.Key) (Count, bool) {
	w, position := c.watch.Load(), c.position(k.Counter)
	p, bit := c.lock(k.Item, position), position%recordCounters
	defer p.mu.Unlock()
	v, _, ok := c.recent.Last(k)
	slot := p.slot()
	if slot == nil || slot.Value.stored&(1<<bit) == 0 {
		return v, ok
	}
	if !ok {
		var values unpacked
		slot.Value.unpack(&values)
		v.CellValue = values[bit]
	}
	if slot.Value.era == w.era && slot.Value.unchanged&(1<<bit) != 0 {
		v.AsOf = max(v.AsOf, w.asOf)
	}
	return v, true
}

// Offer is [Cache.Offer]. With the zero time, the count is kept only as the last known value.
func (c *Counts) Offer(k store.Key, v Count, at time.Time) Count { return c.put(k, v, at, false, 0) }

// Truth is [Cache.Truth].
func (c *Counts) Truth(k store.Key, v Count, at time.Time) Count { return c.put(k, v, at, true, 0) }

func (c *Counts) put(k store.Key, v Count, at time.Time, truth bool, popularAfter uint8) Count {
	w, position, began := c.watch.Load(), c.position(k.Counter), at.Sub(c.recent.origin)
	p := c.lock(k.Item, position)
	defer p.mu.Unlock()
	if newer := c.recent.put(k, v, at, truth); newer != v {
		return newer
	}
	slot := p.slot()
	if slot == nil {
		p.Add(p.hash, p.key, record{})
		slot = p.slot()
	}
	r := &slot.Value
	if now := c.now(); !w.covers(r, now) {
		r.era, r.expires, r.unchanged = w.era, seconds(journal.Expiry(now)), 0
	}
	r.set(position%recordCounters, v.CellValue, began > w.since && began > *p.lastReport())
	slot.Tag = max(slot.Tag, popularAfter)
	return v
}

// Drop forgets a count, and the record that holds it.
func (c *Counts) Drop(k store.Key) {
	p := c.lock(k.Item, c.position(k.Counter))
	defer p.mu.Unlock()
	c.recent.Drop(k)
	p.Delete(p.hash, p.key)
	*p.lastReport() = c.now()
}
