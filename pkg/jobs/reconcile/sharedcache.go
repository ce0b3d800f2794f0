package reconcile

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/store"
)

// Cache is a counter cache that reconciliation can check.
type Cache interface {
	// Compare checks the cached counts against the database, and removes wrong ones unless dryRun is set. A count
	// that is merely out of date is not treated as wrong. The result is valid even with an error.
	Compare(ctx context.Context, keys []store.Key, dryRun bool) (Cached, error)
}

// Cached is the result of checking a cache.
type Cached struct {
	// Present is the number of counters found in the cache. Skipped is the number that were not compared.
	Present, Skipped int
	// Behind is the number of cached values that are older than the stored ones. This happens when an update is in
	// flight or a writer bypassed this cache.
	Behind int
	Wrong  []Wrong
}

// Wrong is a cached count that contradicts the store.
type Wrong struct {
	store.Key
	Cached, Stored int64
	// Removed means that the entry was deleted. The next read refills it.
	Removed bool
}

// Left returns how many wrong counts are still in the cache.
func (c Cached) Left() (n int64) {
	for _, w := range c.Wrong {
		if !w.Removed {
			n++
		}
	}
	return n
}

// SharedCache implements [Cache] for an instance's shared cache.
type SharedCache struct {
	Cache *sharedcache.Cache
	// Truth reads the authoritative values from the database.
	Truth func(ctx context.Context, keys []store.CacheKey, out []store.CacheValue) error
	// Forget removes a counter from the in-process cache.
	Forget func(store.CacheKey)
}

// Compare implements [Cache].
//
// It reads the cache before the database, so a cached value with an older version may just be out of date. Compare
// tries to update such a value. A value from a newer epoch cannot be compared.
//
// A cached value is wrong if it has a newer version than the database, or the same version but a different count.
// This can happen at tiers that use log offsets as versions, where a repair changes the count without a new log
// record. The cache accepts only newer versions, so Compare deletes a wrong value instead of updating it.
// ErrUnavailable means that some deletions failed.
func (c SharedCache) Compare(ctx context.Context, keys []store.Key, dryRun bool) (sum Cached, err error) {
	ask := make([]store.CacheKey, len(keys))
	for i, k := range keys {
		ask[i] = store.CacheKeyOf(k)
	}
	found := c.Cache.Get(ctx, ask)
	truth := make([]store.CacheValue, len(ask))
	if err := c.Truth(ctx, ask, truth); err != nil {
		return Cached{Skipped: len(keys)}, err
	}

	var outdated, wrong sharedcache.Batch
	for i, f := range found {
		switch {
		case f.Err != nil:
			sum.Skipped++
			continue
		case !f.Present:
			continue
		case f.Before(truth[i]):
			outdated.Add(ask[i], truth[i])
		case f.CacheValue != truth[i] && f.Epoch <= truth[i].Epoch:
			wrong.Keys = append(wrong.Keys, ask[i])
			sum.Wrong = append(sum.Wrong, Wrong{Key: keys[i], Cached: f.N, Stored: truth[i].N})
		}
		sum.Present++
	}
	sum.Behind = len(outdated.Keys)
	if dryRun {
		return sum, nil
	}

	c.Cache.Offer(ctx, &outdated)
	if len(wrong.Keys) == 0 {
		return sum, nil
	}

	for _, k := range wrong.Keys {
		c.Forget(k)
	}
	if failed := c.Cache.Drop(ctx, &wrong); failed > 0 {
		err = likes.Errorf(likes.ErrUnavailable, "%d wrong counts are still in the cache; the next comparison evicts them", failed)
	}
	for i := range sum.Wrong {
		sum.Wrong[i].Removed = wrong.Errs[i] == nil
	}
	return sum, err
}
