package installation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/migrate"
	"likectl/migrate/internal/backends"
	"likectl/pkg/config"
	"likectl/pkg/identity"
	"likectl/pkg/store/redis"
)

// RedisConflict returns an error if another store uses a configured Redis. It changes nothing, and returns nil if a
// backend cannot be read.
func RedisConflict(ctx context.Context, cfg config.Config) error {
	if !cfg.Needs().Cache || len(cfg.Redis.Addrs) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	err := peek(ctx, cfg, func(registry migrate.Registry, all []peeked) error {
		id, err := identity.Of(ctx, all[0].Tables())
		if err != nil {
			return err
		}
		record, err := migrate.Load(ctx, registry)
		if err != nil {
			return err
		}

		check := func(c redis.Config) error {
			if record.Exists() {
				c.Prefix += record.Open()[0].CachePrefix()
			}
			return backends.WithRedis(ctx, c, func(cache *redis.Store) error { return cache.CheckOwner(ctx, id) })
		}
		err = check(cfg.Redis.Store())
		filters, separate := cfg.FilterRedis()
		if !separate || errors.Is(err, redis.ErrOtherStore) {
			return err
		}
		if err := check(filters); err != nil {
			return fmt.Errorf("redis.filter_addrs: %w", err)
		}
		return nil
	})

	if errors.Is(err, redis.ErrOtherStore) {
		return err
	}
	return nil
}
