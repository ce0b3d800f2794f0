package installation

import (
	"context"
	"fmt"

	"likectl/migrate/sides"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/redis/standin"
)

func (t *Tier) openCache(ctx context.Context) error {
	c := t.Config.Redis.Store()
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
	} else if err := t.outdateCache(ctx); err != nil {
		return err
	}
	c.Logger, c.Prefix = t.log, c.Prefix+t.Side.CachePrefix()
	cells, err := redis.Open(ctx, c)
	if err != nil {
		return fmt.Errorf("%w; check redis.addrs, redis.username and redis.password (LIKECTL_REDIS_PASSWORD): `%s`", err, sides.Command("likectl doctor", t.Config))
	}
	t.opened.Push("redis", func(context.Context) error { return cells.Close() })
	t.Stores.Cache = cells
	if len(t.Config.Redis.Addrs) > 0 {
		t.watchOwner(ctx, cells)
	}
	return t.openFilters(ctx)
}

// openFilters opens the Bloom filters' own Redis, if they have one. Commands use no filters.
func (t *Tier) openFilters(ctx context.Context) error {
	c, separate := t.Config.FilterRedis()
	if !separate || !t.options.Serve {
		return nil
	}
	c.Logger = t.log
	c.Prefix += t.Side.CachePrefix()
	filters, err := redis.Open(ctx, c)
	if err != nil {
		return fmt.Errorf("%w; check redis.filter_addrs and redis.filter_password: `%s`", err, sides.Command("likectl doctor", t.Config))
	}
	t.opened.Push("redis of the filters", func(context.Context) error { return filters.Close() })
	t.Stores.Filters = filters
	t.watchOwner(ctx, filters)
	return nil
}

// outdateCache raises the epoch of an embedded database when its server starts. A real Redis outlives the process, and the
// data folder may have been restored or repaired meanwhile.
func (t *Tier) outdateCache(ctx context.Context) error {
	if t.local.db == nil || !t.options.Serve || t.local.outdated {
		return nil
	}
	db := t.local.db.Tables()
	key, err := db.HashKey(ctx)
	if err == nil {
		err = db.Adopt(ctx, key)
	}
	t.local.outdated = err == nil
	return err
}
