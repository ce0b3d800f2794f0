// Package reactioncache keeps the edges of each active user in the shared cache, so that any instance can answer has_liked
// for a page of items without a database. Three rules keep a set correct:
//
//   - After a commit, the process that updates the cache also notes each edge in its user's set, or evicts the set.
//     A note has no state, so its timing does not matter. A noted edge is read again only when a page needs it.
//   - A reader takes a cache lease before it reads the database, and stores the set only if it still has the lease. A note or an
//     eviction revokes the lease, so a read that races with a commit is not stored.
//   - A set is used only in the [Generation] in which it was read. The generation changes whenever evictions may have
//     been missed. A set is not used for the items whose notes are delayed.
//
// In Postgres each edge may cost a disk read, so a request loads only a short history. For a long one it stores a marker, and
// looks up its page. A paced worker then adds fingerprints of the user's items, after which a page looks up only the items
// that the user has reacted to. Storing those edges too would take the lease for most pages, and outdate every instance's copy
// of the set.
package reactioncache

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/internal/fallback"
)

const (
	// MinItems is the default minimum number of items for which a read of one counter uses the user's cached set.
	MinItems = 5
	// maxEdges is the size at which a user's set becomes too large to cache.
	maxEdges = 25_000
	// maxNotes is the number of notes above which a set is updated for any page. With more than maxReread notes, or after
	// maxAge, it is read whole instead. A long set starts again as a marker.
	maxNotes, maxReread, maxAge = 64, 256, time.Hour
	// maxLoads limits the batches of sets that requests load at one time. Further requests look up their pages instead.
	maxLoads = 2
	// slowFailure is the time from which a failed load has burdened the database. A refusal by a circuit breaker has not.
	slowFailure = 250 * time.Millisecond
	// readTimeout is short enough that a request can still fall back to per-item lookups.
	readTimeout = time.Second
	// These batch sizes keep a round trip far below the cache's timeout.
	getBatch, loadBatch, dropBatch = 64, 32, 1024
)

// Generation identifies a period in which no eviction of a set was missed. Zero means that sets must not be used.
type Generation int64

// With returns a nonzero hash of g and n, for use as a new generation.
func (g Generation) With(n int64) Generation {
	g = (g ^ Generation(n)) * 0x2545f4914f6cdd1d
	return g ^ g>>29 | 1
}

// Cache reads, fills and evicts user sets in the shared cache. It is safe for concurrent use. A nil Cache has no sets.
type Cache struct {
	shared  Editor
	breaker breaker.Breaker
	source  Source
	loads   *coalesce.Reader[wanted, Set]
	turns   *fallback.Queue[wanted, Set]
	gets    *coalesce.Reader[likes.UserID, store.CachedSet]
	// loading is the semaphore of loads. A coalesce.Reader alone starts more reads when the others are slow.
	loading chan struct{}
	backoff backoff
	markers *markerQueue
}

// New returns a Cache, or nil if shared is nil. The source may be zero if the caller reads no sets.
func New(shared store.SetCache, circuit breaker.Breaker, source Source) *Cache {
	if shared == nil {
		return nil
	}
	editor, ok := shared.(Editor)
	if !ok {
		editor = evicting{shared}
	}
	c := &Cache{shared: editor, breaker: breaker.OrTrusted(circuit), source: source, loading: make(chan struct{}, maxLoads), backoff: newBackoff()}
	c.markers = newMarkerQueue()
	c.loads = coalesce.New(maxLoads, loadBatch, c.loadIfFree)
	c.turns = fallback.NewQueue(fallback.Limits{MaxKeys: loadBatch, PerKey: 2 * time.Millisecond, Timeout: 2 * readTimeout}, c.load)
	// A user's set is on one Redis node, and one failed node must not open the circuit breaker for the whole cluster.
	// So these calls are skipped while the breaker is open, but do not report failures to it.
	c.gets = coalesce.New(1, getBatch, func(ctx context.Context, users []likes.UserID, out []store.CachedSet) error {
		shared.GetSets(ctx, users, out)
		return nil
	})
	return c
}

// Run loads the sets that take turns, and the fingerprints, until the context ends.
func (c *Cache) Run(ctx context.Context) {
	if c == nil {
		return
	}
	var worker sync.WaitGroup
	worker.Go(func() { c.markers.run(ctx, c.addFingerprints) })
	c.turns.Run(ctx)
	worker.Wait()
}

// Terms says which sets a reader accepts, and how a missing one is loaded.
type Terms struct {
	Generation Generation
	// Partial, if not nil, is accepted too, and is loaded instead of a whole set.
	Partial *Partial
	// Strained makes the load take a turn, and continue without its caller if the databases are busy.
	Strained bool
}

func (t Terms) accepts(set Set) bool {
	return set.isOf(t.Generation) || t.Partial != nil && set.isOf(t.Partial.Generation)
}

// Partial describes sets that lack the edges of some databases. They have a generation of their own, so that only a reader
// who knows that accepts them.
type Partial struct {
	Generation Generation
	// Read and Items replace [Source.Whole] and [Source.Items].
	Read  func(ctx context.Context, users []likes.UserID, limit int) []Edges
	Items func(ctx context.Context, user likes.UserID) ([]likes.Item, error)
}

// Get returns a user's set for a page of items, and whether it had to be read from the database. The caller must look up the
// items for which [Set.Answers] is false. Get returns "" if the user has too many edges, or if a backend fails or is busy.
// A marker may lack recent notes; see [knownMarkers].
func (c *Cache) Get(ctx context.Context, user likes.UserID, terms Terms, items []likes.Item) (set Set, read bool) {
	if c == nil || terms.Generation == 0 || !c.breaker.Up() {
		return "", false
	}
	set = c.markers.known.get(user)
	if !terms.accepts(set) {
		set, read = c.get(ctx, user, terms, items)
		if !set.IsMarker() {
			return set, read
		}
		c.markers.known.put(user, set)
	}
	m := marked{user: user, marker: set, items: c.source.Items}
	if !set.isOf(terms.Generation) {
		m.items = terms.Partial.Items
	}
	c.markers.offer(m)
	return set, read
}

func (c *Cache) get(ctx context.Context, user likes.UserID, terms Terms, items []likes.Item) (set Set, read bool) {
	set, reached := c.cached(ctx, user)
	if !reached {
		return "", false
	}
	if terms.accepts(set) && set.serves(items) {
		return set, false
	}
	if c.backoff.skips(user) {
		return "", false
	}
	want := wanted{user: user, generation: terms.Generation, partial: terms.Partial}
	if terms.Partial != nil {
		want.generation = terms.Partial.Generation
	}
	var loaded [1]Set // after an error there is no set
	if terms.Strained {
		_ = c.turns.Read(ctx, fallback.NowOrLater, []wanted{want}, loaded[:])
	} else {
		_ = c.loads.Read(ctx, []wanted{want}, loaded[:])
	}
	return loaded[0], loaded[0] != ""
}

func (c *Cache) cached(ctx context.Context, user likes.UserID) (set Set, reached bool) {
	var got [1]store.CachedSet
	if c == nil || !c.breaker.Up() || c.gets.Read(ctx, []likes.UserID{user}, got[:]) != nil || got[0].Err != nil {
		return "", false
	}
	return parse(got[0].Data), true
}

// Last returns a user's cached set even if it is outdated. It is the fallback while the database is down.
func (c *Cache) Last(ctx context.Context, user likes.UserID) Set {
	set, _ := c.cached(ctx, user)
	return set
}

var errDown = likes.Errorf(likes.ErrUnavailable, "the cache is down")

// Drop evicts the cached sets of the given users. With an error, it returns those whose sets may remain.
func (c *Cache) Drop(ctx context.Context, users []likes.UserID) (failed []likes.UserID, _ error) {
	users = slices.Compact(slices.Sorted(slices.Values(users)))
	return c.inBatches(users, func(from, to int, errs []error) { c.shared.DropSets(ctx, users[from:to], errs) })
}

// Note records in the cached sets that the edges were written. With an error, it returns the users whose sets may lack notes.
func (c *Cache) Note(ctx context.Context, writes []store.Write) (failed []likes.UserID, _ error) {
	if c == nil {
		return nil, nil
	}
	keys := make(map[likes.UserID][]byte, len(writes))
	for i := range writes {
		e := writes[i].Edge
		keys[e.User] = appendKey(keys[e.User], e)
	}
	users, notes := slices.Sorted(maps.Keys(keys)), make([]string, len(keys))
	for i, user := range users {
		notes[i] = string(keys[user])
	}
	return c.inBatches(users, func(from, to int, errs []error) { c.shared.NoteInSets(ctx, users[from:to], notes[from:to], errs) })
}

// inBatches goes on after a failure, since that may be of one node. It gives up after a batch in which nothing succeeded.
func (c *Cache) inBatches(users []likes.UserID, write func(from, to int, errs []error)) (failed []likes.UserID, err error) {
	for from := 0; c != nil && from < len(users); from += dropBatch {
		if !c.breaker.Up() {
			return append(failed, users[from:]...), errDown
		}
		errs := make([]error, min(len(users)-from, dropBatch))
		write(from, from+len(errs), errs)
		if !slices.Contains(errs, nil) {
			return append(failed, users[from:]...), errs[0]
		}
		for i, cause := range errs {
			if cause != nil {
				failed = append(failed, users[from+i])
				err = cause
			}
		}
	}
	return failed, err
}

// UsersOf returns the users of edges.
func UsersOf(edges []likes.Edge) []likes.UserID {
	users := make([]likes.UserID, len(edges))
	for i, e := range edges {
		users[i] = e.User
	}
	return users
}
