// Package cells is an instance's client for the shared cache. It adds a circuit
// breaker and manages leases (marks).
//
// Filling an empty entry requires a lease taken before the database access; see
// [store.Cells] and tiers/tier2. The sequence is:
//
//	m := cache.Mark(ctx, &b) // lease b.Keys
//	…                        // read or write the database into b.Values
//	cache.Put(ctx, m, &b)    // fill, using only the confirmed leases
//
// An unconfirmed lease is never used. Its request could arrive after the
// database access, and would then admit a stale value.
package cells

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"likectl/pkg/coalesce"
	"likectl/pkg/ladder"
	"likectl/pkg/store"
)

// Told is called after each round of leases or puts, with the numbers of
// entries and failures.
type Told func(kind string, n, failed int, took time.Duration)

// The kinds of cache request reported to [Told].
const (
	Marks = "marks"
	Puts  = "puts"
)

// Cache is the client. It is safe for concurrent use.
type Cache struct {
	cells  store.Cells
	guard  ladder.Guard
	told   Told
	gets   *coalesce.Reader[store.CellKey, store.Cell]
	prefix [8]byte       // random prefix of this instance's lease ids
	marked atomic.Uint64 // number of leases taken
}

// New returns a client of c. The circuit breaker guard and the callback told
// may be nil.
func New(c store.Cells, guard ladder.Guard, told Told) *Cache {
	cache := &Cache{cells: c, guard: ladder.OrTrusted(guard), told: told}
	cache.gets = Shared(func(ctx context.Context, keys []store.CellKey, out []store.Cell) error {
		Read(ctx, cache.guard, out, func(ctx context.Context) { c.Get(ctx, keys, out) })
		return nil // errors are reported per entry
	})
	_, _ = rand.Read(cache.prefix[:]) // never fails (crypto/rand)
	return cache
}

// Shared merges concurrent cache reads or fills into one round trip, which costs as much as about 50 entries.
func Shared[K comparable, V any](read coalesce.ReadFunc[K, V]) *coalesce.Reader[K, V] {
	const (
		concurrency = 2   // Redis serves one request while the other is in transit
		maxCells    = 256 // some 3 ms of puts, far below the cache's timeout
	)
	return coalesce.New(concurrency, maxCells, read)
}

// Up reports whether the circuit breaker is closed.
func (c *Cache) Up() bool { return c.guard.Up() }

// Get reads entries. The round trip may be shared with other calls, but always
// starts after this one. If the cache is down, every entry has an error.
func (c *Cache) Get(ctx context.Context, keys []store.CellKey) []store.Cell {
	out := make([]store.Cell, len(keys))
	if store.IsRepeated(ctx) { // in a shared round trip, the hint would be lost or apply to others
		Read(ctx, c.guard, out, func(ctx context.Context) { c.cells.Get(ctx, keys, out) })
	} else if err := c.gets.Read(ctx, keys, out); err != nil {
		for i := range out {
			out[i].Err = err
		}
	}
	return out
}

// Batch holds cache keys, their new values and the results. It can be reused,
// and its zero value is empty.
type Batch struct {
	Keys   []store.CellKey
	Values []store.CellValue // parallel to Keys
	// Errs holds each key's error from the last request.
	Errs []error
}

// Reset empties the batch.
func (b *Batch) Reset() { b.Keys, b.Values = b.Keys[:0], b.Values[:0] }

// Add appends a key and its new value.
func (b *Batch) Add(k store.CellKey, v store.CellValue) {
	b.Keys, b.Values = append(b.Keys, k), append(b.Values, v)
}

// errs resizes b.Errs for a new round.
func (b *Batch) errs() []error {
	b.Errs = slices.Grow(b.Errs[:0], len(b.Keys))[:len(b.Keys)]
	clear(b.Errs)
	return b.Errs
}

// Marked is a lease and the entries on which it was confirmed. The zero value
// is no lease, which can only update existing entries.
type Marked struct {
	id store.MarkID
	// not holds the entries whose lease is unconfirmed. It is nil if all are confirmed.
	not map[store.CellKey]struct{}
}

// Placed reports whether a lease was taken.
func (m Marked) Placed() bool { return m.id != store.MarkID{} }

// Mark takes a new lease on the batch's keys. It does nothing while the cache
// is down.
func (c *Cache) Mark(ctx context.Context, b *Batch) Marked {
	if len(b.Keys) == 0 || !c.Up() {
		return Marked{}
	}
	m, began, errs := Marked{id: c.nextMark()}, time.Now(), b.errs()
	_, failed := Ask(ctx, c.guard, errs, func(ctx context.Context) { c.cells.Mark(ctx, m.id, b.Keys, errs) })
	c.tell(Marks, len(b.Keys), failed, began)
	if failed == 0 {
		return m
	}
	m.not = make(map[store.CellKey]struct{}, failed)
	for i, err := range errs {
		if err != nil {
			m.not[b.Keys[i]] = struct{}{}
		}
	}
	return m
}

// nextMark returns a unique lease id: the instance's random prefix and a sequence number.
func (c *Cache) nextMark() (id store.MarkID) {
	copy(id[:], c.prefix[:])
	binary.BigEndian.PutUint64(id[8:], c.marked.Add(1))
	return id
}

// Put writes a batch to the cache, using the lease where it was confirmed. It reports whether all entries are now free
// of older values.
func (c *Cache) Put(ctx context.Context, m Marked, b *Batch) bool {
	if m.not == nil {
		return c.put(ctx, m.id, b)
	}
	var sure, unsure Batch
	for i, k := range b.Keys {
		part := &sure
		if _, not := m.not[k]; not {
			part = &unsure
		}
		part.Add(k, b.Values[i])
	}
	ok := c.put(ctx, m.id, &sure)
	return c.put(ctx, store.MarkID{}, &unsure) && ok
}

// Offer is like Put without a lease, so it only updates existing entries. An entry with an error in b.Errs may still
// be stale.
func (c *Cache) Offer(ctx context.Context, b *Batch) bool { return c.put(ctx, store.MarkID{}, b) }

func (c *Cache) put(ctx context.Context, id store.MarkID, b *Batch) bool {
	if len(b.Keys) == 0 {
		return true
	}
	began, errs := time.Now(), b.errs()
	asked, failed := Ask(ctx, c.guard, errs, func(ctx context.Context) { c.cells.Put(ctx, id, b.Keys, b.Values, errs) })
	if asked {
		c.tell(Puts, len(b.Keys), failed, began)
	}
	return failed == 0
}

// Drop deletes a batch's entries and returns the number of failures; see b.Errs.
func (c *Cache) Drop(ctx context.Context, b *Batch) (failed int) {
	errs := b.errs()
	_, failed = Ask(ctx, c.guard, errs, func(ctx context.Context) { c.cells.Drop(ctx, b.Keys, errs) })
	return failed
}

func (c *Cache) tell(kind string, n, failed int, began time.Time) {
	if c.told != nil {
		c.told(kind, n, failed, time.Since(began))
	}
}

// Ask runs call through the circuit breaker, and returns whether it ran and how
// many of errs are set. It counts as a failure only if all are, because a
// single cluster node may be down. An open breaker fails every entry.
func Ask(ctx context.Context, guard ladder.Guard, errs []error, call func(context.Context)) (asked bool, failed int) {
	err := guard.Do(ctx, func(ctx context.Context) error {
		asked = true
		call(ctx)
		var last error
		for _, err := range errs {
			if err != nil {
				failed, last = failed+1, err
			}
		}
		if failed == len(errs) {
			return last
		}
		return nil
	})
	if err != nil {
		failed = len(errs)
		for i := range errs {
			errs[i] = err
		}
	}
	return asked, failed
}

// Read is like Ask, for a call that returns cache entries.
func Read(ctx context.Context, guard ladder.Guard, out []store.Cell, call func(context.Context)) {
	err := guard.Do(ctx, func(ctx context.Context) error {
		call(ctx)
		var last error
		for i := range out {
			if last = out[i].Err; last == nil {
				break
			}
		}
		return last
	})
	if err != nil {
		for i := range out {
			out[i] = store.Cell{Err: err}
		}
	}
}
