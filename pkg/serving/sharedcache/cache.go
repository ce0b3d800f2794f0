// Package sharedcache is an instance's client for the shared cache. It adds a circuit breaker
// and manages leases on cache entries.
//
// To fill an empty entry, the caller must take a lease on it before accessing the database. The lease lets the cache
// reject a value that has become stale in the meantime; see [store.SharedCache] and tiers/tier2. The sequence is:
//
//	m := cache.TakeLeases(ctx, &b) // lease b.Keys
//	…                              // read or write the database into b.Values
//	cache.Put(ctx, m, &b)          // fill, using only the confirmed leases
//
// A lease is used only if the cache has confirmed it. An unconfirmed request for a lease may still be in
// transit, and arrive after the database access. Such a lease would miss any write in between, and the
// cache would accept a stale value.
package sharedcache

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/base/breaker"
	"likectl/pkg/store"
)

// Observer is a callback for metrics. It is called after each request that takes leases or writes
// entries. It receives the number of entries in the request and the number that failed.
type Observer func(kind string, n, failed int, took time.Duration)

// The kinds of cache request reported to [Observer].
const (
	Leases = "marks"
	Puts   = "puts"
)

// Cache is the client. It is safe for concurrent use.
type Cache struct {
	cache    store.SharedCache
	breaker  breaker.Breaker
	observer Observer
	gets     *coalesce.Reader[store.CacheKey, store.CacheEntry]
	prefix   [8]byte       // random prefix of this instance's lease ids
	leased   atomic.Uint64 // number of leases taken
}

// New returns a client of c. Both guard (the circuit breaker) and told (the metrics callback) may be nil.
func New(c store.SharedCache, circuit breaker.Breaker, observer Observer) *Cache {
	cache := &Cache{cache: c, breaker: breaker.OrTrusted(circuit), observer: observer}
	cache.gets = SharedReader(func(ctx context.Context, keys []store.CacheKey, out []store.CacheEntry) error {
		Read(ctx, cache.breaker, out, func(ctx context.Context) { c.Get(ctx, keys, out) })
		return nil // errors are reported per entry
	})
	_, _ = rand.Read(cache.prefix[:]) // never fails (crypto/rand)
	return cache
}

// SharedReader returns a reader that merges concurrent cache requests into one round trip. This
// saves time, because the overhead of a round trip equals the cost of about 50 entries.
func SharedReader[K comparable, V any](read coalesce.ReadFunc[K, V]) *coalesce.Reader[K, V] {
	const (
		concurrency = 2   // Redis serves one request while the other is in transit
		maxCells    = 256 // writing this many entries takes about 3 ms, far below the cache's timeout
	)
	return coalesce.New(concurrency, maxCells, read)
}

// Up reports whether the circuit breaker is closed.
func (c *Cache) Up() bool { return c.breaker.Up() }

// Get reads cache entries. It may share a round trip with concurrent calls, but never joins
// a round trip that has already started. If the cache is down, every entry has an error.
func (c *Cache) Get(ctx context.Context, keys []store.CacheKey) []store.CacheEntry {
	out := make([]store.CacheEntry, len(keys))
	if err := c.gets.Read(ctx, keys, out); err != nil {
		for i := range out {
			out[i].Err = err
		}
	}
	return out
}

// Batch holds cache keys, their new values and the results. It can be reused,
// and its zero value is empty.
type Batch struct {
	Keys   []store.CacheKey
	Values []store.CacheValue // parallel to Keys
	// Errs holds each key's error from the last request.
	Errs []error
}

// Add appends a key and its new value.
func (b *Batch) Add(k store.CacheKey, v store.CacheValue) {
	b.Keys, b.Values = append(b.Keys, k), append(b.Values, v)
}

// errs resets b.Errs to one nil error per key, and returns it.
func (b *Batch) errs() []error {
	b.Errs = slices.Grow(b.Errs[:0], len(b.Keys))[:len(b.Keys)]
	clear(b.Errs)
	return b.Errs
}

// Leased holds a lease, and records the entries for which the cache confirmed it. The
// zero value means no lease. Without a lease, Put can only update existing entries.
type Leased struct {
	id store.LeaseID
	// The keys for which the cache did not confirm the lease, or nil if there are none.
	unconfirmed map[store.CacheKey]struct{}
}

// Placed reports whether a lease was taken.
func (m Leased) Placed() bool { return m.id != store.LeaseID{} }

// TakeLeases takes a new lease on the batch's keys. It does nothing while the cache
// is down.
func (c *Cache) TakeLeases(ctx context.Context, b *Batch) Leased {
	if len(b.Keys) == 0 || !c.Up() {
		return Leased{}
	}
	m, began, errs := Leased{id: c.nextLease()}, time.Now(), b.errs()
	_, failed := Ask(ctx, c.breaker, errs, func(ctx context.Context) { c.cache.TakeLeases(ctx, m.id, b.Keys, errs) })
	c.observe(Leases, len(b.Keys), failed, began)
	if failed == 0 {
		return m
	}
	m.unconfirmed = make(map[store.CacheKey]struct{}, failed)
	for i, err := range errs {
		if err != nil {
			m.unconfirmed[b.Keys[i]] = struct{}{}
		}
	}
	return m
}

// nextLease returns a unique lease id: the instance's random prefix and a sequence number.
func (c *Cache) nextLease() (id store.LeaseID) {
	copy(id[:], c.prefix[:])
	binary.BigEndian.PutUint64(id[8:], c.leased.Add(1))
	return id
}

// Put writes a batch to the cache. It uses the lease only for the keys for which the lease was confirmed.
// It returns false if any write failed, in which case the cache may still hold an older value.
func (c *Cache) Put(ctx context.Context, m Leased, b *Batch) bool {
	if m.unconfirmed == nil {
		return c.put(ctx, m.id, b)
	}
	var sure, unsure Batch
	for i, k := range b.Keys {
		part := &sure
		if _, unconfirmed := m.unconfirmed[k]; unconfirmed {
			part = &unsure
		}
		part.Add(k, b.Values[i])
	}
	ok := c.put(ctx, m.id, &sure)
	return c.put(ctx, store.LeaseID{}, &unsure) && ok
}

// Offer is like Put without a lease, so it only updates existing entries. An entry with an error in b.Errs may still
// be stale.
func (c *Cache) Offer(ctx context.Context, b *Batch) bool { return c.put(ctx, store.LeaseID{}, b) }

func (c *Cache) put(ctx context.Context, id store.LeaseID, b *Batch) bool {
	if len(b.Keys) == 0 {
		return true
	}
	began, errs := time.Now(), b.errs()
	asked, failed := Ask(ctx, c.breaker, errs, func(ctx context.Context) { c.cache.Put(ctx, id, b.Keys, b.Values, errs) })
	if asked {
		c.observe(Puts, len(b.Keys), failed, began)
	}
	return failed == 0
}

// Drop deletes a batch's entries and returns the number of failures; see b.Errs.
func (c *Cache) Drop(ctx context.Context, b *Batch) (failed int) {
	errs := b.errs()
	_, failed = Ask(ctx, c.breaker, errs, func(ctx context.Context) { c.cache.Drop(ctx, b.Keys, errs) })
	return failed
}

func (c *Cache) observe(kind string, n, failed int, began time.Time) {
	if c.observer != nil {
		c.observer(kind, n, failed, time.Since(began))
	}
}

// Ask runs call, which sends a cache request, through the circuit breaker. The call must store each
// entry's error in errs. Ask returns whether the call ran, and how many entries failed. If the breaker
// is open, every entry gets an error.
//
// The breaker treats the request as failed only if every entry failed, because a partial failure may mean that just one
// cluster node is down.
func Ask(ctx context.Context, circuit breaker.Breaker, errs []error, call func(context.Context)) (asked bool, failed int) {
	err := circuit.Do(ctx, func(ctx context.Context) error {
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
func Read(ctx context.Context, circuit breaker.Breaker, out []store.CacheEntry, call func(context.Context)) {
	err := circuit.Do(ctx, func(ctx context.Context) error {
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
			out[i] = store.CacheEntry{Err: err}
		}
	}
}
