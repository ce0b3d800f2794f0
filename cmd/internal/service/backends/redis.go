package backends

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/redis"
)

// RedisUse says whose keys a Redis is opened for.
type RedisUse struct {
	Side migrate.Side
	// Identity returns the store's identity, or "" while that is unknown.
	Identity func() string
	// First is the first database, or nil on SQLite.
	First *postgres.Store
}

// Cache opens the configured Redis. If there is none, it opens the substitute at the given address.
func (o *Opener) Cache(ctx context.Context, use RedisUse, substitute string) (*redis.Store, error) {
	c := o.Config.Redis.Store()
	configured := len(c.Addrs) > 0
	if !configured {
		c.Addrs = []string{substitute}
	}
	c.Logger = o.Log
	c.Prefix += use.Side.CachePrefix()
	cache, err := redis.Open(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("%w; check redis.addrs, redis.username and redis.password (LIKECTL_REDIS_PASSWORD): `%s`", err, planner.Command("likectl doctor", o.Config))
	}
	o.Opened.Push("redis", func(context.Context) error { return cache.Close() })
	if configured {
		o.watchOwner(ctx, cache, use, leaseIn(use.First))
	}
	return cache, nil
}

// Filters opens the Bloom filters' own Redis, or returns nil if they have none. Commands use no filters.
func (o *Opener) Filters(ctx context.Context, use RedisUse) (*redis.Store, error) {
	c, separate := o.Config.FilterRedis()
	if !separate || !o.Serve {
		return nil, nil
	}
	c.Logger = o.Log
	c.Prefix += use.Side.CachePrefix()
	filters, err := redis.Open(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("%w; check redis.filter_addrs and redis.filter_password: `%s`", err, planner.Command("likectl doctor", o.Config))
	}
	o.Opened.Push("redis of the filters", func(context.Context) error { return filters.Close() })
	o.watchOwner(ctx, filters, use, nil) // a missing filter only costs reads
	return filters, nil
}

// watchOwner makes the tier bypass a Redis while another store uses it, or while its own store uses another Redis.
func (o *Opener) watchOwner(ctx context.Context, cache *redis.Store, use RedisUse, lease store.CacheLeases) {
	data := o.Config.Data
	last, _ := datadir.LastServed(data) // it stands in while the first database is down
	tenant := redis.Tenant{Store: last.ID, Leases: lease, Alone: o.Serve && runsAlone(ctx, use.First)}
	o.Opened.Go(ctx, "owner of redis", cache.WatchOwner(ctx, func() redis.Tenant {
		if id := use.Identity(); id != "" {
			tenant.Store = id
			tenant.Claims = o.Serve
		}
		if tenant.Secret == "" { // a first server makes its secret later
			tenant.Secret = secretFingerprint(data)
		}
		return tenant
	}))
}

// leaseIn returns nil on SQLite, which has only one instance.
func leaseIn(first *postgres.Store) store.CacheLeases {
	if first == nil {
		return nil
	}
	return first
}

func secretFingerprint(data string) string {
	secret, err := datadir.LoadSecret(data)
	if err != nil {
		return ""
	}
	return datadir.Fingerprint(secret)
}

// runsAlone reports whether the store is known to have no other instance.
func runsAlone(ctx context.Context, first *postgres.Store) bool {
	return first == nil || Answered(first) && planner.RefuseRunning(ctx, first) == nil
}

// WithRedis connects to a Redis for one task.
func WithRedis(ctx context.Context, c redis.Config, do func(*redis.Store) error) error {
	c.Passive = true
	c.Timeout = max(c.Timeout, time.Second) // it may be far away, and no request waits
	cache, err := redis.Open(ctx, c)
	if err != nil {
		return err
	}
	return errors.Join(do(cache), cache.Close())
}
