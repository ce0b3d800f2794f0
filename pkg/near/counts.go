package near

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/internal/records"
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
	records *Records
	// reported is guarded by the locks of the records.
	reported [records.Shards][1024]reports
	clock    func() time.Time
	watch    atomic.Pointer[watch]
	popular  chan []store.Key
	// without names a rule of [Counts.report] that a simulation has disabled, to show that it is needed.
	without string

	numbering sync.Mutex
	numbered  uint32
	positions [256]atomic.Uint32
}

// Records is the table in which the counts, text ids and visibility of items are kept together.
type Records = records.Table

// NewRecords returns a table for the given number of items.
func NewRecords(items int) *Records { return records.New(items) }

// Records returns the table that holds the counts, for the other caches to share.
func (c *Counts) Records() *Records { return c.records }

// NewCounts returns a cache with records for the given number of items.
func NewCounts(recent *Cache[store.Key, Count], items int) *Counts {
	c := &Counts{recent: recent, records: NewRecords(items), popular: make(chan []store.Key, popularBatch)}
	c.watch.Store(new(watch))
	return c
}

func (c *Counts) now() time.Duration { return time.Since(c.recent.origin) }

// PageIn calls accept for each count of the items that is fresh. It returns the keys that were missing, expired or not
// accepted, and their indexes as in [likes.PageReader]. The generation is as in [Counts.Poll]. The first read after
// [Counts.Load] has Stored set. PageIn uses the records that the request has already looked up.
func (c *Counts) PageIn(
	ctx context.Context, generation int64, counters []likes.Counter, items []likes.Item, accept func(at int, k store.Key, v *Count) bool,
) (missing []store.Key, at []int) {
	w, now := c.watch.Load(), c.now()
	page, watched := records.In(ctx), w.current(generation, now)
	if page != nil && page.Copied.Sub(c.recent.origin) <= w.applied { // the copies may lack the changes of the last poll
		page = nil
	}
	positions, selections := c.selections(counters)
	var space records.Counts
	var values unpacked
	var v Count
	for _, s := range selections {
		for i, item := range items {
			r, tag := c.read(page, item, s.first, counters, &space)
			unchanged, loaded := uint16(0), tag == popularReads
			if watched && w.covers(r, now) {
				unchanged = r.Unchanged
				unpack(r, &values)
			}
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

// read returns one record of an item and its tag, from the page if that has it. With counters, it counts as a read of those.
func (c *Counts) read(page *records.Page, item likes.Item, first uint32, counters []likes.Counter, space *records.Counts) (*records.Counts, uint8) {
	if e := page.Of(c.records, item); e != nil && first == 0 && (e.Tag != 1 || counters == nil || len(c.popular) == cap(c.popular)) {
		return &e.Counts, e.Tag
	}
	p := c.lock(item, first)
	defer p.Unlock()
	slot := p.Use()
	if *space = (records.Counts{}); slot == nil {
		return space, 0
	}
	tag := slot.Tag
	if *space = slot.Value.Counts; counters != nil {
		c.noteRead(&slot.Tag, counters, item)
	}
	return space, tag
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
	defer p.Unlock()
	v, _, ok := c.recent.Last(k)
	slot := p.Use()
	if slot == nil || slot.Value.Counts.Stored&(1<<bit) == 0 {
		return v, ok
	}
	r := &slot.Value.Counts
	if !ok {
		v.CellValue = countIn(r, bit)
	}
	if r.Era == w.era && r.Unchanged&(1<<bit) != 0 {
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
	p, bit := c.lock(k.Item, position), position%recordCounters
	defer p.Unlock()
	if newer := c.recent.put(k, v, at, truth); newer != v {
		return newer
	}
	slot, last, now := p.Make(), c.reports(&p), c.now()
	r := &slot.Value.Counts
	// A load begins a new life, unless it only adds a counter to a young record.
	if !w.covers(r, now) || popularAfter > 0 && r.Expires < seconds(now+journal.MaxAge/2) {
		r.Era, r.Expires, r.Unchanged = w.era, seconds(journal.Expiry(now)), 0
	}
	unchanged := began > w.since && began > last.any
	if !unchanged {
		var old store.CellValue
		if old, unchanged = w.ordered(r, bit, last, v.CellValue, began); unchanged && v.Before(old) {
			return Count{CellValue: old, AsOf: w.asOf}
		}
	}
	set(r, bit, v.CellValue, unchanged)
	slot.Tag = max(slot.Tag, popularAfter)
	return v
}

// Drop forgets a count, and the others of its record.
func (c *Counts) Drop(k store.Key) {
	p := c.lock(k.Item, c.position(k.Counter))
	defer p.Unlock()
	c.recent.Drop(k)
	if slot := p.Peek(); slot != nil {
		slot.Value.Counts, slot.Tag = records.Counts{}, 0
	}
	now := c.now()
	*c.reports(&p) = reports{now, now}
}
