package tier5

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/pace"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/redis/sketches"
)

const (
	// maxChanged and maxLikers limit the counters and users that Changes buffers until they are published.
	maxChanged, maxLikers = 100_000, 1_000_000
	// page is how many counters or likers are read and written at a time.
	page = 500
	// scanRate limits Scan, in counters per second. seedRate limits Seed, in likers per second.
	scanRate, seedRate = 2000, 50_000
	// seedAfter is how long Seed waits before it reads a hot item's likers. By then, all aggregators should have noticed
	// that the item is hot, and be collecting its new likers.
	seedAfter = 3 * time.Second
)

// origin identifies a counter and the region that its likes came from.
type origin struct {
	store.Key
	region int
}

func originOf(e likes.Edge, c likes.Clock) origin {
	return origin{store.KeyOf(e), int(c.Instance()) / store.InstanceIDs}
}

// Changes collects data from an aggregator's commits for its [Publisher]: the changed counters, and the users who liked
// hot items. The zero value is ready to use.
type Changes struct {
	mu       sync.Mutex
	counters map[store.Key]bool // counters changed since the last Publisher.Flush; nil before the first one
	hot      map[store.Key]bool
	likers   map[origin][]likes.UserID
	held     int // number of likers buffered
}

// Committed notes the writes of a window.
func (c *Changes) Committed(writes []store.Write) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range writes {
		w := &writes[i]
		o := originOf(w.Edge, w.Clock)
		if c.counters != nil && len(c.counters) < maxChanged {
			c.counters[o.Key] = true
		}
		if w.Liked && c.hot[o.Key] && c.held < maxLikers {
			c.likers[o], c.held = append(c.likers[o], w.Edge.User), c.held+1
		}
	}
}

// Publisher writes derived data that requests never read. It copies this region's counts, and their history, to a store
// that all regions share. It also updates the sketches that estimate how many distinct users liked each hot item.
type Publisher struct {
	Own      *Stores
	Changes  *Changes
	Sketches *sketches.Sketches
	// Global is the optional global counter store. Audit is how long it keeps old versions; 0 keeps none.
	Global store.GlobalCounts
	Audit  time.Duration
	// AuditOnly writes only the audit trail, because Flink writes the counts.
	AuditOnly bool
}

func (p *Publisher) hot(ctx context.Context) (all []store.Shape, err error) {
	for n, db := range p.Own.Databases {
		some, err := db.ShardedCounts(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, slices.DeleteFunc(some, func(s store.Shape) bool { return p.Own.owners().Database(s.Item) != n })...)
	}
	return all, nil
}

// Sketch updates the sketches with the users who liked hot items since the last call. Every aggregator calls it.
func (p *Publisher) Sketch(ctx context.Context) error {
	shapes, err := p.hot(ctx)
	if err != nil {
		return err
	}
	hot := make(map[store.Key]bool, len(shapes))
	for _, s := range shapes {
		hot[s.Key] = true
	}
	c := p.Changes
	c.mu.Lock()
	likers := c.likers
	c.hot, c.likers, c.held = hot, map[origin][]likes.UserID{}, 0
	c.mu.Unlock()
	return p.add(ctx, likers)
}

func (p *Publisher) add(ctx context.Context, likers map[origin][]likes.UserID) error {
	for o, users := range likers {
		for some := range slices.Chunk(users, page) {
			if err := retry.Do(ctx, func() error { return temporary(p.Sketches.Add(ctx, o.Key, o.region, some)) }); err != nil {
				return err
			}
		}
	}
	return nil
}

func temporary(err error) error {
	if err == nil {
		return nil
	}
	return likes.Errorf(likes.ErrUnavailable, "%w", err)
}

// Seed adds each hot item's earlier likers to its sketches: the users who liked it before it became hot. Only one
// aggregator calls Seed.
func (p *Publisher) Seed(ctx context.Context) error {
	shapes, err := p.hot(ctx)
	for i := 0; err == nil && i < len(shapes); i++ {
		k, generation := shapes[i].Key, store.Generation(shapes[i].Version)
		var done bool
		if done, err = p.Sketches.Seeded(ctx, k, generation); err == nil && !done {
			err = errors.Join(retry.Sleep(ctx, seedAfter), p.seed(ctx, k))
		}
		if err == nil {
			err = p.Sketches.SetSeeded(ctx, k, generation)
		}
	}
	return err
}

func (p *Publisher) seed(ctx context.Context, k store.Key) error {
	for pacer, after := pace.New(seedRate), likes.UserID(0); ; {
		rs, more, err := p.Own.Registers.ByItem(ctx, k, after, page)
		if err != nil {
			return err
		}
		likers := map[origin][]likes.UserID{}
		for _, r := range rs {
			o := originOf(r.Edge, r.Clock)
			if after = r.User; r.Liked {
				likers[o] = append(likers[o], r.User)
			}
		}
		if err := errors.Join(p.add(ctx, likers), pacer.Wait(ctx, len(rs))); err != nil || !more {
			return err
		}
	}
}

// Flush updates the global store with the counters that have changed since the last call. Every aggregator calls it.
func (p *Publisher) Flush(ctx context.Context) error {
	c := p.Changes
	c.mu.Lock()
	changed := c.counters
	c.counters = map[store.Key]bool{}
	c.mu.Unlock()
	// Sort the keys, so that all writers lock rows in the same order.
	keys := slices.SortedFunc(maps.Keys(changed), store.Key.Compare)
	for done := 0; done < len(keys); done += page {
		if err := p.publish(ctx, keys[done:min(done+page, len(keys))], p.Audit); err != nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			for _, k := range keys[done:min(len(keys), done+maxChanged-len(c.counters))] {
				c.counters[k] = true
			}
			return err
		}
	}
	return nil
}

// Scan writes all counters to the global store, to cover any that a flush missed. One aggregator calls it.
func (p *Publisher) Scan(ctx context.Context) error {
	pacer := pace.New(scanRate)
	for _, db := range p.Own.Databases {
		for after := (store.Key{}); ; {
			keys, err := db.CountKeys(ctx, after, page)
			if err == nil && len(keys) > 0 {
				err = errors.Join(retry.Do(ctx, func() error { return p.publish(ctx, keys, 0) }), pacer.Wait(ctx, len(keys)))
			}
			if err != nil {
				return err
			}
			if len(keys) < page {
				break
			}
			after = keys[page-1]
		}
	}
	return nil
}

func (p *Publisher) publish(ctx context.Context, keys []store.Key, audit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	at := time.Now()
	read, err := p.Own.Counts(ctx, keys)
	if err != nil {
		return err
	}
	var counts []store.RegionCount
	for i, c := range read {
		if c.Version != 0 { // skip items that have only unlikes
			counts = append(counts, store.RegionCount{Key: keys[i], Region: p.Own.Region, N: c.N, Version: c.Version, At: at})
		}
	}
	if !p.AuditOnly {
		err = p.Global.Put(ctx, counts)
	}
	if err != nil || audit == 0 {
		return err
	}
	return p.Global.Record(ctx, counts, audit)
}
