package erasure

import (
	"context"
	"slices"
	"sync"
	"time"

	"likectl/migrate"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
)

// Redis connects on first use, for a tier that runs without a cache.
type Redis struct {
	// Config has no addresses if no Redis is known. Its prefix lacks the generation of a migration.
	Config redis.Config

	mu    sync.Mutex
	cache *redis.Store
}

func (r *Redis) open(ctx context.Context) (_ *redis.Store, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cache == nil {
		r.cache, err = redis.Open(ctx, r.Config)
	}
	return r.cache, err
}

// Evict implements [derived.Cache].
func (r *Redis) Evict(ctx context.Context, prefixes []string, keys []store.CacheKey) error {
	cache, err := r.open(ctx)
	if err != nil {
		return err
	}
	return cache.Evict(ctx, prefixes, keys)
}

// SweepUser implements [derived.Cache].
func (r *Redis) SweepUser(ctx context.Context, prefixes []string, user likes.UserID) error {
	cache, err := r.open(ctx)
	if err != nil {
		return err
	}
	return cache.SweepUser(ctx, prefixes, user)
}

// Close closes the connection, if there is one.
func (r *Redis) Close(context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cache == nil {
		return nil
	}
	return r.cache.Close()
}

// cachePrefixes returns the prefix of the tier's keys in Redis, and then those of earlier tiers whose keys may not have expired.
func (d *Copies) cachePrefixes() []string {
	r, c := d.Migration(), d.Redis.Config
	prefixes := []string{c.Prefix + d.Side.CachePrefix()}
	if !r.Active() && min(time.Since(r.Started), time.Since(r.Ended)) > max(c.CounterTTL, c.RecentTTL)*5/4 {
		return prefixes
	}
	return addCachePrefixes(prefixes, c.Prefix, r)
}

// addCachePrefixes adds the prefix of each generation that a migration record names.
func addCachePrefixes(prefixes []string, base string, r *migrate.Record) []string {
	all := slices.Clone(r.Route)
	for _, generation := range r.EarlierGenerations {
		all = append(all, migrate.Side{Generation: generation})
	}
	for _, side := range all {
		if prefix := base + side.CachePrefix(); !slices.Contains(prefixes, prefix) {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}
