package app

import (
	"context"
	"fmt"

	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/redis/limits"
	"likectl/pkg/store/redis/standin"
)

func (t *Tier) openCache(ctx context.Context, cfg config.Config) error {
	c := cfg.Redis.Store()
	if len(c.Addrs) == 0 { // embedded mode
		if t.local.redis == "" {
			server, err := standin.Start(ctx)
			if err != nil {
				return err
			}
			t.local.opened.Push("redis stand-in", func(context.Context) error { server.Close(); return nil })
			t.local.redis = server.Addr()
		}
		c.Addrs = []string{t.local.redis}
	}
	c.Logger, c.Prefix = t.log, c.Prefix+t.side.CachePrefix()
	cells, err := redis.Open(ctx, c)
	if err != nil {
		return fmt.Errorf("%w; check redis.addrs, redis.username and redis.password (LIKECTL_REDIS_PASSWORD): `%s`", err, sides.Command("likectl doctor", cfg))
	}
	t.opened.Push("redis", func(context.Context) error { return cells.Close() })
	t.stores.Cache = cells
	return nil
}

// ShareLimits makes all instances share their rate limits in Redis. The secret must be loaded, because
// it is used to hash the users and addresses stored there.
func (t *Tier) ShareLimits(cfg config.Config) error {
	if t.stores.Cache == nil || !cfg.Limits.Enabled || !cfg.Limits.Shared {
		return nil
	}
	c := limits.Default(t.Secret)
	c.Timeout = cfg.Redis.Timeout
	shared, err := limits.Start(t.stores.Cache.Client(), c)
	if err != nil {
		return err
	}
	t.opened.Push("limits", shared.Close)
	t.Limits = shared
	return nil
}
