package service

import (
	"context"
	"time"

	"likectl/cmd/internal/service/backends"
	"likectl/pkg/config"
	"likectl/pkg/store/redis/substitute"
)

// substituteTimeout replaces the default timeout for the substitute, which is never down but shares a busy machine's cores.
const substituteTimeout = 2 * time.Second

func redisTimeout(cfg config.Config) time.Duration {
	substituted := cfg.Needs().Cache && len(cfg.Redis.Addrs) == 0
	if substituted && cfg.Redis.Timeout == config.Default().Redis.Timeout {
		return substituteTimeout
	}
	return cfg.Redis.Timeout
}

func (a *Assembly) openCache(ctx context.Context) (err error) {
	if len(a.Config.Redis.Addrs) == 0 {
		err = a.local.startRedis(ctx)
	} else if a.options.Serve {
		err = a.local.outdateCache(ctx)
	}
	if err != nil {
		return err
	}
	use := backends.RedisUse{Side: a.Migration.Side, Identity: a.Identity, First: a.shared}
	a.Stores.Cache, err = a.opener().Cache(ctx, use, a.local.redis)
	if err != nil {
		return err
	}
	a.Stores.Filters, err = a.opener().Filters(ctx, use)
	return err
}

// startRedis starts the in-process substitute for Redis, unless it is running.
func (l *local) startRedis(ctx context.Context) error {
	if l.redis != "" {
		return nil
	}
	server, err := substitute.Start(ctx)
	if err != nil {
		return err
	}
	l.opened.Push("redis stand-in", func(context.Context) error { server.Close(); return nil })
	l.redis = server.Addr()
	return nil
}

// outdateCache raises the epoch of an embedded database when its server starts. A real Redis outlives the process, and the
// data folder may have been restored or repaired meanwhile.
func (l *local) outdateCache(ctx context.Context) error {
	if l.db == nil || l.outdated {
		return nil
	}
	db := l.db.Tables()
	key, err := db.HashKey(ctx)
	if err == nil {
		err = db.Adopt(ctx, key)
	}
	l.outdated = err == nil
	return err
}
