package installation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/identity"
	"likectl/pkg/store/redis"
)

// watchOwner makes the tier bypass a Redis while another store uses it.
func (t *Tier) watchOwner(ctx context.Context, cache *redis.Store) {
	data := t.Config.Data
	last, _ := identity.LastServed(data) // it stands in while the first database is down
	tenant := redis.Tenant{Store: last.ID, Alone: t.options.Serve && t.runsAlone(ctx)}
	t.opened.Go(ctx, "owner of redis", cache.WatchOwner(ctx, func() redis.Tenant {
		if id := t.Identity(); id != "" {
			tenant.Store = id
			tenant.Claims = t.options.Serve
		}
		if tenant.Secret == "" { // a first server makes its secret later
			tenant.Secret = secretFingerprint(data)
		}
		return tenant
	}))
}

func secretFingerprint(data string) string {
	secret, err := datadir.LoadSecret(data)
	if err != nil {
		return ""
	}
	return datadir.Fingerprint(secret)
}

// runsAlone reports whether the store is known to have no other instance.
func (t *Tier) runsAlone(ctx context.Context) bool {
	if t.onSQLite() {
		return true
	}
	if !t.Stores.Answered() || sides.RefuseRunning(ctx, t.shared) != nil {
		return false
	}
	unlisted, err := t.shared.UnnamedSessions(ctx) // the first release sends no heartbeats
	return err == nil && unlisted == 0
}

// RedisConflict returns an error if another store uses a configured Redis. It changes nothing, and returns nil if a
// backend cannot be read.
func RedisConflict(ctx context.Context, cfg config.Config) error {
	if !cfg.Needs().Cache || len(cfg.Redis.Addrs) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	err := peek(ctx, cfg, func(registry migrate.Registry, all []peeked) error {
		id, err := peekIdentity(ctx, cfg, all[0])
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
			return withRedis(ctx, c, func(cache *redis.Store) error { return cache.CheckOwner(ctx, id) })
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

func peekIdentity(ctx context.Context, cfg config.Config, first peeked) (string, error) {
	if cfg.Postgres.DSN != "" {
		return identity.Of(ctx, first.Tables())
	}
	last, err := identity.LastServed(cfg.Data) // a view of an SQLite file lacks the key
	return last.ID, err
}

// withRedis connects to a Redis for one task.
func withRedis(ctx context.Context, c redis.Config, do func(*redis.Store) error) error {
	c.Passive = true
	c.Timeout = max(c.Timeout, time.Second) // it may be far away, and no request waits
	cache, err := redis.Open(ctx, c)
	if err != nil {
		return err
	}
	return errors.Join(do(cache), cache.Close())
}
