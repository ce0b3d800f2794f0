package fallback

import (
	"context"
	"errors"
	"sync"
	"time"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/store"
)

// maxDegradedAge is the age up to which a count is served instead of waiting for a busy database.
const maxDegradedAge = time.Minute

// Answer is a count, or the reason why there is none.
type Answer = localcache.Answer[localcache.Count]

// CountSources holds a tier's sources of counts, with its rules for trust and age.
type CountSources struct {
	Memory *localcache.Counts
	// Databases is their number, and Home returns the one that has an item.
	Databases int
	Home      func(likes.Item) int

	// Cached reads the entries of the shared cache that can be trusted, and returns the indexes of the other keys.
	Cached func(ctx context.Context, keys []store.Key, out []Answer) (missing []int)
	// Stored reads a database, and fills both caches.
	Stored func(ctx context.Context, database int, keys []store.Key, out []localcache.Count) error
	// LastCached reads the shared cache whether it is trusted or not, and Replicated a database's replica.
	LastCached func(ctx context.Context, keys []store.Key) map[store.Key]localcache.Count
	Replicated func(ctx context.Context, database int, keys []store.Key) map[store.Key]localcache.Count

	// Strained reports whether the caches are distrusted or refilling.
	Strained func() bool
	// Current reports whether a value is of its database's epoch.
	Current func(database int, v store.CacheValue) bool
	// Now returns the latest that the service's time can be. A count is stale if it is older than Staleness.
	Now       func() time.Time
	Staleness time.Duration
	// Timeout limits the wait for each source.
	Timeout time.Duration
	// Degraded receives the number of counts that got no turn.
	Degraded func(n int)
}

// Counts reads the counts that an instance's memory cannot serve. It tries these sources in order:
//
//  1. The shared cache, where it is trusted.
//  2. The database. While the caches are strained, that takes a turn.
//  3. Without a turn: the last known value, if it is recent. It is stale only by its age.
//  4. Without the database: the newest of memory, shared cache and replica. It is always stale.
//
// A count that no source knows is an error, never 0.
type Counts struct {
	sources CountSources
	direct  []*coalesce.Reader[store.Key, localcache.Count]
	queues  []*Queue[store.Key, localcache.Count]
}

// NewCounts returns a reader, which needs a goroutine for [Counts.Run].
func NewCounts(sources CountSources) *Counts {
	c := &Counts{sources: sources}
	for database := range sources.Databases {
		read := func(ctx context.Context, keys []store.Key, out []localcache.Count) error {
			return sources.Stored(ctx, database, keys, out)
		}
		c.direct = append(c.direct, sharedcache.SharedReader(read))
		c.queues = append(c.queues, NewQueue(Lookups(sources.Timeout), read))
	}
	return c
}

// Run runs the queues, and adds popular counts to the shared cache, until the context ends.
func (c *Counts) Run(ctx context.Context) {
	var queues sync.WaitGroup
	for _, q := range c.queues {
		queues.Go(func() { q.Run(ctx) })
	}
	c.sources.Memory.SharePopular(ctx, c.Fetch)
	queues.Wait()
}

// Fetch stores the count of keys[i] in out[i]. It has its own timeout, because other callers may wait for the result.
func (c *Counts) Fetch(ctx context.Context, keys []store.Key, out []Answer) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.sources.Timeout)
	defer cancel()
	missing := c.sources.Cached(ctx, keys, out)
	if len(missing) == 0 {
		return
	}
	byDatabase := make([][]int, c.sources.Databases)
	for _, i := range missing {
		database := c.sources.Home(keys[i].Item)
		byDatabase[database] = append(byDatabase[database], i)
	}
	ForEach(byDatabase, func(database int, at []int) {
		for n, a := range c.fromDatabase(ctx, database, localcache.Pick(keys, at)) {
			out[at[n]] = a
		}
	})
}

// ForEach calls f concurrently for each database that has indexes.
func ForEach(byDatabase [][]int, f func(database int, at []int)) {
	var others sync.WaitGroup
	defer others.Wait()
	own := -1 // the caller's goroutine takes one
	for database, at := range byDatabase {
		switch {
		case len(at) == 0:
		case own < 0:
			own = database
		default:
			others.Go(func() { f(database, at) })
		}
	}
	if own >= 0 {
		f(own, byDatabase[own])
	}
}

func (c *Counts) fromDatabase(ctx context.Context, database int, keys []store.Key) []Answer {
	values := make([]localcache.Count, len(keys))
	var err error
	if c.sources.Strained() {
		err = c.takeTurn(ctx, database, keys, values)
	} else {
		err = c.direct[database].Read(ctx, keys, values)
	}
	if err != nil {
		return c.withoutDatabase(ctx, database, keys, err)
	}
	answers := make([]Answer, len(keys))
	for i, v := range values {
		answers[i].Value = v
	}
	return answers
}

func (c *Counts) takeTurn(ctx context.Context, database int, keys []store.Key, out []localcache.Count) error {
	queue := c.queues[database]
	if !c.recall(database, keys, out) {
		return queue.Read(ctx, Wait, keys, out)
	}
	err := queue.Read(ctx, NowOrLater, keys, out)
	if !errors.Is(err, ErrBusy) {
		return err
	}
	c.sources.Degraded(len(keys))
	staleBefore := c.sources.Now().Add(-c.sources.Staleness).UnixMicro()
	for i := range out {
		out[i].Stale = out[i].AsOf < staleBefore
	}
	return nil
}

// recall copies the last known counts, and reports whether all of them may stand in for a read.
func (c *Counts) recall(database int, keys []store.Key, out []localcache.Count) bool {
	oldest := c.sources.Now().Add(-maxDegradedAge).UnixMicro()
	for i, k := range keys {
		v, known := c.sources.Memory.Last(k)
		if !known || v.AsOf < oldest || !c.sources.Current(database, v.CacheValue) {
			return false
		}
		out[i] = localcache.Count{CacheValue: v.CacheValue, AsOf: v.AsOf}
	}
	return true
}

func (c *Counts) withoutDatabase(ctx context.Context, database int, keys []store.Key, cause error) []Answer {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.sources.Timeout)
	defer cancel()
	cached := c.sources.LastCached(ctx, keys)
	replicated := c.sources.Replicated(ctx, database, keys)
	answers := make([]Answer, len(keys))
	for i, k := range keys {
		var best newest
		best.count, best.known = c.sources.Memory.Last(k)
		if v, ok := cached[k]; ok && best.offer(v) {
			c.sources.Memory.Offer(k, best.count, time.Time{}) // in case Redis fails too
		}
		if v, ok := replicated[k]; ok {
			best.offer(v)
			best.vouch(v)
		}
		if !best.known {
			answers[i].Err = likes.Errorf(likes.ErrUnavailable, "no count of %v is known while its database is down: %w", k.Item, cause)
			continue
		}
		answers[i].Value = localcache.Count{CacheValue: best.count.CacheValue, AsOf: best.count.AsOf, Stale: true}
	}
	return answers
}

// newest is the best value of a count so far.
type newest struct {
	count localcache.Count
	known bool
}

// offer takes a value if it is newer, and reports whether it was.
func (n *newest) offer(v localcache.Count) bool {
	if n.known && !n.count.Before(v.CacheValue) {
		return false
	}
	*n = newest{v, true}
	return true
}

// vouch gives the count the age of an offered value, since it is at least as new.
func (n *newest) vouch(v localcache.Count) {
	if n.count.Epoch == v.Epoch || v.Version == 0 {
		n.count.AsOf = max(n.count.AsOf, v.AsOf)
	}
}
