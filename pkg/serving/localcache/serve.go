package localcache

import (
	"likectl/pkg/base/cache/records"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Copies holds the records that a request has looked up. With nil, each record is looked up when it is needed.
type Copies = records.Page

// Serve reads the items' counts from the in-process cache, and calls accept for each fresh one. It returns the keys that were
// missing, expired or not accepted. The index of counter n of item i is n*len(items)+i.
//
// A count stays fresh beyond its TTL while [Counts.Poll] follows the log of changes without a gap. The caller reports a
// gap by passing a new generation. The first read after [Counts.Load] has Stored set, because the count has just come
// from the database.
func (c *Counts) Serve(
	copies *Copies, generation int64, counters []likes.Counter, items []likes.Item, accept func(at int, k store.Key, v *Count) bool,
) (missing []store.Key, at []int) {
	w := c.watch.Load()
	now := c.now() // the time since c.recent.origin
	watched := w.current(generation, now)
	if copies != nil && copies.Copied.Sub(c.recent.origin) <= w.applied {
		copies = nil // they may lack the changes of the last poll
	}

	// A record packs several counters of one item. There is one selection for each record that the counters need.
	positions, selections := c.selections(counters)
	var values unpacked
	var v Count
	for _, s := range selections {
		for i, item := range items {
			record, readsLeft := c.use(copies, item, s.first, counters)
			var ages itemAge // while it is zero, no count is trusted and values is not read
			if watched && w.covers(&record, now) {
				ages = w.ages.of(item)
				unpack(&record, &values)
			}

			for n, position := range positions {
				bit := position - s.first // wraps around for a counter of an earlier record
				if bit >= recordCounters {
					continue // another record has this counter
				}

				// Use the record's count if it is trusted, and otherwise one that was read within the TTL.
				k := store.Key{Counter: counters[n], Item: item}
				age := ages.count(&record, bit)
				fresh := age.Trusted
				if fresh {
					v = Count{CacheValue: values[bit], AsOf: age.AsOf}
				} else {
					v, fresh = c.recent.Fresh(k, c.recent.origin.Add(now))
				}
				v.Stored = readsLeft == popularReads

				index := n*len(items) + i
				served := fresh && accept(index, k, &v)
				if !served {
					missing = append(missing, k)
					at = append(at, index)
				}
			}
		}
	}
	return missing, at
}

// use returns one record of an item, and the number of reads that were left until the item is popular. The
// record's Tag holds that number.
func (c *Counts) use(copies *Copies, item likes.Item, first uint32, counters []likes.Counter) (records.Counts, uint8) {
	e := copies.Of(c.records, item)
	if e != nil && first == 0 && !c.becomesPopular(e.Tag) {
		return e.Counts, e.Tag // copying it has counted as a read
	}
	p := c.lock(item, first)
	defer p.Unlock()
	slot := p.Use()
	if slot == nil {
		return records.Counts{}, 0
	}
	readsLeft := slot.Tag
	c.countRead(&slot.Tag, counters, item)
	return slot.Value.Counts, readsLeft
}
