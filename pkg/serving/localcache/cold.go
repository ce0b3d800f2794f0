package localcache

import (
	"context"
	"time"

	"likectl/pkg/base/cache/records"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Most items of a large catalog are rarely read and never change. Their counts come straight from the database, since
// filling the shared cache costs several times as much as the statement. An item that proves popular is added to the
// shared cache later, so that other instances can serve it while the database is down.
const (
	popularReads = 16
	// These limit the background fills to 128 items a second.
	popularBatch, popularEvery = 32, 250 * time.Millisecond
)

// Lacking calls lacks with the index of each item whose counts are best read from the database and passed to [Counts.Load].
// Counts that have just changed, or that cannot be kept beyond their TTL at present, are left to the shared cache.
func (c *Counts) Lacking(copies *Copies, generation int64, counters []likes.Counter, items []likes.Item, lacks func(i int)) {
	w := c.watch.Load()
	now := c.now()
	lasting := w.current(generation, now) && w.settled(now)
	_, selections := c.selections(counters)
	for _, s := range selections {
		for i, item := range items {
			record := c.peek(copies, item, s.first)
			neverRead := s.mask&^record.Seen != 0
			outdated := lasting && !w.covers(&record, now)
			if neverRead || outdated {
				lacks(i)
			}
		}
	}
}

// peek returns one record of an item, without counting a read.
func (c *Counts) peek(copies *Copies, item likes.Item, first uint32) records.Counts {
	if e := copies.Of(c.records, item); e != nil && first == 0 {
		return e.Counts
	}
	p := c.lock(item, first)
	defer p.Unlock()
	if slot := p.Use(); slot != nil {
		return slot.Value.Counts
	}
	return records.Counts{}
}

// Load is like Truth, for a count that was not offered to the shared cache.
func (c *Counts) Load(k store.Key, v Count, at time.Time) { c.put(k, v, at, true, popularReads) }

func (c *Counts) becomesPopular(readsLeft uint8) bool {
	return readsLeft == 1 && len(c.popular) < cap(c.popular)
}

// countRead counts down the reads until an item is popular, and then queues it as soon as there is room.
func (c *Counts) countRead(left *uint8, counters []likes.Counter, item likes.Item) {
	if *left > 1 {
		*left--
	} else if c.becomesPopular(*left) {
		keys := make([]store.Key, len(counters))
		for n, counter := range counters {
			keys[n] = store.Key{Counter: counter, Item: item}
		}
		select {
		case c.popular <- keys:
			*left = 0
		default:
		}
	}
}

// SharePopular passes the loaded counts that are read often to fetch, which fills the shared cache. It runs until the
// context ends.
func (c *Counts) SharePopular(ctx context.Context, fetch func(context.Context, []store.Key, []Answer[Count])) {
	for {
		select {
		case <-ctx.Done():
			return
		case keys := <-c.popular:
			if retry.Sleep(ctx, popularEvery) != nil {
				return
			}
			for range len(c.popular) {
				keys = append(keys, <-c.popular...)
			}
			fetch(ctx, keys, make([]Answer[Count], len(keys)))
		}
	}
}
