// Package usersets keeps all edges of a user in memory for a moment, so that has_liked answers
// pages of items that it has not seen before without a database.
//
// A set is read only for a user who has lately asked about more items than it has edges. So
// occasional readers, and users with very many likes, cost the database what they did without it.
//
// With a [Feed], a set outlives the staleness that reads are allowed while its user does not write.
package usersets

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/pkg/store"
)

const (
	// MinDemand is the usual [Config.MinDemand]: two pages.
	MinDemand = 100
	// maxEdges is the size from which a user's set is not kept.
	maxEdges = 2000
	// readTimeout leaves a request time to look its items up one by one.
	readTimeout = time.Second
	// followedLife ends a set that the feed vouches for. It bounds the effect of changes that no feed
	// shows, such as a restore.
	followedLife = 10 * time.Second
	// entryBytes is about what a user costs without edges, edgeBytes what each edge adds.
	entryBytes, edgeBytes = 370, 32
)

// Config bounds a Cache.
type Config struct {
	Bytes int64
	// Life is how long a set is used after its read began, unless the feed vouches for it.
	Life time.Duration
	// MinDemand is how many items a user must have asked about before the set is read.
	MinDemand int
	// Feed is optional. With it, a [Read] that may be used for a time t has every write that is
	// older than Staleness less t.
	Feed      Feed
	Staleness time.Duration
}

// Feed shows every write, also those of other instances.
type Feed interface {
	// Tell has a function called with the edge of each write from now on.
	Tell(wrote func(likes.Edge))
	// Following returns since when no write was missed, and whether all were told up to a moment ago.
	Following() (since time.Time, current bool)
}

// Share returns the Config for half of the memory that so many counts of type V leave. A set
// comes straight from the database, so it may live longer than the entries, fresh for so long,
// that have waited in Redis before.
func Share[V any](counts int, bytes int64, fresh time.Duration, minDemand int) Config {
	left := bytes - int64(counts)*int64(near.EntryBytes[store.Key, V]())
	return Config{Bytes: max(left/2, 0), Life: fresh * 5 / 2, MinDemand: minDemand}
}

// Read returns up to limit edges of a user, and for how long from its call they may be used.
type Read func(ctx context.Context, c likes.Counter, user likes.UserID, limit int) ([]store.SlotEdge, time.Duration, error)

// Cache is safe for concurrent use.
type Cache struct {
	cfg  Config
	read Read

	mu    sync.Mutex
	users *simplelru.LRU[key, *entry]
	bytes int64
}

type key struct {
	user    likes.UserID
	counter likes.Counter
}

type entry struct {
	set   *Set // the last one, also after it has expired
	until time.Time
	// The set was read at read, and has every write before complete. The feed has shown none since quiet.
	read, complete, quiet time.Time
	// demand is how many items were asked about since an instant, size how many edges the user
	// has at least.
	demand, size int
	since        time.Time
	// reading: a read is under way. outdated: a write has ended since it began.
	reading, outdated bool
}

func (e *entry) bytes() int64 {
	if e.set == nil {
		return entryBytes
	}
	return entryBytes + int64(len(e.set.edges))*edgeBytes
}

// New returns an empty cache.
func New(cfg Config, read Read) *Cache {
	users, _ := simplelru.NewLRU[key, *entry](math.MaxInt, nil) // fails only for a size below 1
	c := &Cache{cfg: cfg, read: read, users: users}
	if cfg.Feed != nil {
		cfg.Feed.Tell(c.wrote)
	}
	return c
}

// Get returns the set of a user who asks about n items, and whether it was read for this call.
// It is nil if there is none of this epoch or a later one, and reading it is not worth it or fails.
func (c *Cache) Get(ctx context.Context, counter likes.Counter, user likes.UserID, n int, epoch likes.Epoch) (set *Set, read bool) {
	k, began := key{user, counter}, time.Now()
	e, set, limit := c.want(k, n, epoch, began)
	if limit == 0 {
		return set, false
	}
	size := 0
	var life time.Duration
	defer func() { c.keep(k, e, set, size, began, life) }()
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	edges, life, err := c.read(ctx, counter, user, limit)
	if err != nil {
		return nil, false
	}
	if size = len(edges); size >= limit || time.Since(began) >= life {
		return nil, false
	}
	return newSet(edges, epoch), true
}

// want notes a demand. It returns the set if that may be used, or else how many edges the caller
// is to read, 0 for none.
func (c *Cache) want(k key, n int, epoch likes.Epoch, now time.Time) (e *entry, set *Set, limit int) {
	longest, since, current := c.cfg.Life, now, false
	if c.cfg.Feed != nil {
		since, current = c.cfg.Feed.Following()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.users.Get(k)
	if !ok {
		e = &entry{quiet: time.Now()} // under the lock: earlier writes found no entry
		c.users.Add(k, e)
		c.grow(entryBytes)
	}
	followed := current && e.complete.After(since) && e.complete.After(e.quiet)
	if followed {
		longest = followedLife
	}
	if now.Sub(e.since) > longest+c.cfg.Life {
		e.demand, e.since = 0, now
	}
	e.demand += n
	switch {
	case e.set != nil && e.set.Epoch >= epoch && (now.Before(e.until) || followed && now.Sub(e.read) < followedLife):
		return e, e.set, 0
	case e.reading || e.size >= maxEdges || e.demand < max(e.size, c.cfg.MinDemand):
		return e, nil, 0
	}
	e.reading, e.outdated = true, false
	return e, nil, min(4*e.demand, maxEdges)
}

// keep stores the outcome of a read; set is nil if it brought none.
func (c *Cache) keep(k key, e *entry, set *Set, size int, began time.Time, life time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.reading, e.demand, e.since = false, 0, began
	if e.size = max(e.size, size); set == nil {
		return
	}
	if kept, _ := c.users.Peek(k); kept != e || e.outdated { // an evicted entry hears of no write
		return
	}
	before := e.bytes()
	e.set, e.until = set, began.Add(min(life, c.cfg.Life))
	e.read, e.complete = began, began.Add(life-c.cfg.Staleness)
	c.grow(e.bytes() - before)
}

// grow accounts for more memory, and evicts the users who have not asked for the longest time.
func (c *Cache) grow(bytes int64) {
	for c.bytes += bytes; c.bytes > c.cfg.Bytes; {
		_, e, _ := c.users.RemoveOldest()
		c.bytes -= e.bytes()
	}
}

// Expire ends the use of the set that has an edge, and of one that is being read.
func (c *Cache) Expire(of likes.Edge) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.users.Peek(key{of.User, of.Counter}); ok {
		e.until, e.complete, e.outdated = time.Time{}, time.Time{}, true
	}
}

// wrote keeps a set from outliving its life. Ending it at once would have the set of a user who
// likes while reading read again and again.
func (c *Cache) wrote(of likes.Edge) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.users.Peek(key{of.User, of.Counter}); ok {
		e.quiet = time.Now()
	}
}

// Last returns the last set of a user, however old; nil if there is none.
func (c *Cache) Last(counter likes.Counter, user likes.UserID) *Set {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.users.Peek(key{user, counter}); ok {
		return e.set
	}
	return nil
}
