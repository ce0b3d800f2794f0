package localcache

import (
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/cache/records"
	"likectl/pkg/store"
)

// Count is a count in the in-process cache.
type Count struct {
	store.CacheValue
	// AsOf is the time up to which the count is current, in Unix microseconds by the service's clock; 0 if unknown.
	AsOf int64
	// Stored means that the count came directly from the database. Stale means that it is only the last known value.
	Stored, Stale bool
}

// OlderCount orders the values of one count.
func OlderCount(a, b Count) bool { return a.Before(b.CacheValue) }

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
	c.watch.Store(&watch{ages: sameAge(Age{})})
	return c
}

func (c *Counts) now() time.Duration { return time.Since(c.recent.origin) }

// Fresh is [Cache.Fresh]. It returns only counts that were read or written within the TTL.
func (c *Counts) Fresh(k store.Key, now time.Time) (Count, bool) { return c.recent.Fresh(k, now) }

// Disputes is [Cache.Disputes].
func (c *Counts) Disputes(k store.Key, v Count, at time.Time) bool {
	return c.recent.Disputes(k, v, at)
}

// Last returns the last known value of a count, even if it has expired.
func (c *Counts) Last(k store.Key) (Count, bool) {
	w := c.watch.Load()
	p, bit := c.lockCount(k)
	defer p.Unlock()
	v, _, ok := c.recent.Last(k)
	slot := p.Use()
	if slot == nil || slot.Value.Counts.Stored&(1<<bit) == 0 {
		return v, ok
	}
	r := &slot.Value.Counts
	if !ok {
		v.CacheValue = countIn(r, bit)
	}
	v.AsOf = max(v.AsOf, w.lastAge(k.Item, r, bit).AsOf)
	return v, true
}

// Offer is [Cache.Offer]. With the zero time, the count is kept only as the last known value.
func (c *Counts) Offer(k store.Key, v Count, at time.Time) Count { return c.put(k, v, at, false, 0) }

// Truth is [Cache.Truth].
func (c *Counts) Truth(k store.Key, v Count, at time.Time) Count { return c.put(k, v, at, true, 0) }

func (c *Counts) put(k store.Key, v Count, at time.Time, truth bool, popularAfter uint8) Count {
	w := c.watch.Load()
	p, bit := c.lockCount(k)
	defer p.Unlock()
	cached := c.recent.put(k, v, at, truth)
	if cached != v {
		return cached
	}

	slot := p.Make()
	r := &slot.Value.Counts
	now := c.now()
	// A load restarts the age of the counts, unless it only adds a counter to a young record.
	reloaded := popularAfter > 0 && r.Expires < seconds(now+c.records.MaxAge()/2)
	if reloaded || !w.covers(r, now) {
		r.Era = w.era
		r.Expires = seconds(c.records.Expiry(now))
		r.Unchanged = 0
	}

	// If a change may have been reported since the read began, the value must be ordered against the record's own.
	began := at.Sub(c.recent.origin)
	last := c.reports(&p)
	unchanged := began > w.since && began > last.any
	if unchanged {
		markSource(r, bit, v.CacheValue, truth)
	} else {
		old, ordered := w.ordered(r, bit, last, v.CacheValue, began)
		if ordered && v.Before(old) {
			return Count{CacheValue: old, AsOf: w.lastAge(k.Item, r, bit).AsOf}
		}
		unchanged = ordered
	}

	storeCount(r, bit, v.CacheValue, unchanged)
	slot.Tag = max(slot.Tag, popularAfter)
	return v
}

// markSource records where a record's n-th count is about to come from. The shared cache changes nothing by confirming it.
func markSource(r *records.Counts, n uint32, v store.CacheValue, fromDatabase bool) {
	if fromDatabase {
		r.Shared &^= 1 << n
	} else if r.Unchanged&(1<<n) == 0 || countIn(r, n) != v {
		r.Shared |= 1 << n
	}
}

// Expire stops serving a count, but keeps it as the last known value.
func (c *Counts) Expire(k store.Key) {
	p, bit := c.lockCount(k)
	defer p.Unlock()
	c.recent.Drop(k)
	if slot := p.Peek(); slot != nil {
		slot.Value.Counts.Unchanged &^= 1 << bit
	}
	now := c.now()
	*c.reports(&p) = reports{now, now}
}

// Drop forgets a count, and the others of its record.
func (c *Counts) Drop(k store.Key) {
	p, _ := c.lockCount(k)
	defer p.Unlock()
	c.recent.Drop(k)
	if slot := p.Peek(); slot != nil {
		slot.Value.Counts, slot.Tag = records.Counts{}, 0
	}
	now := c.now()
	*c.reports(&p) = reports{now, now}
}
