package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/cmd/internal/service/backends"
	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/redis"
)

// RedisConflict returns an error if another store uses a configured Redis, or if this store uses another one. It changes
// nothing, and returns nil if a backend cannot be read.
func RedisConflict(ctx context.Context, cfg config.Config) error {
	if !cfg.Needs().Cache || len(cfg.Redis.Addrs) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	err := peek(ctx, cfg, func(registry migrate.Registry, all []peeked) error {
		id, err := datadir.Identity(ctx, all[0].Tables())
		if err != nil {
			return err
		}
		record, err := migrate.Load(ctx, registry)
		if err != nil {
			return err
		}

		check := func(c redis.Config, leases store.CacheLeases) error {
			if record.Exists() {
				c.Prefix += record.Open()[0].CachePrefix()
			}
			return backends.WithRedis(ctx, c, func(cache *redis.Store) error {
				if err := cache.CheckOwner(ctx, id); err != nil || leases == nil {
					return err
				}
				return cache.CheckLease(ctx, leases)
			})
		}
		leases, _ := all[0].(store.CacheLeases) // SQLite has none
		err = check(cfg.Redis.Store(), leases)
		filters, separate := cfg.FilterRedis()
		if !separate || isRedisConflict(err) {
			return err
		}
		if err := check(filters, nil); err != nil {
			return fmt.Errorf("redis.filter_addrs: %w", err)
		}
		return nil
	})

	if isRedisConflict(err) {
		return err
	}
	return nil
}

func isRedisConflict(err error) bool {
	return errors.Is(err, redis.ErrOtherStore) || errors.Is(err, redis.ErrOtherRedis)
}
