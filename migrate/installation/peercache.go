package installation

import (
	"context"
	"fmt"
	"slices"

	"likectl/migrate"
	"likectl/migrate/internal/backends"
	"likectl/migrate/internal/copies"
	"likectl/pkg/likes"
	"likectl/pkg/store/redis"
	"likectl/tiers/tier5"
)

// sweepPeer deletes a user's keys in the Redis of another region.
func (t *Tier) sweepPeer(ctx context.Context, there *tier5.Stores, user likes.UserID) error {
	cfg, err := t.peers.ConfigOf(there.Region)
	if err != nil {
		return err
	}
	var record migrate.Record
	if registry, ok := there.Databases[0].(migrate.Registry); ok {
		if record, err = migrate.Load(ctx, registry); err != nil {
			return err
		}
	}
	c := cfg.Redis.Store()
	c.Logger = t.log
	prefixes := addCachePrefixes([]string{c.Prefix}, c.Prefix, &record)
	err = backends.WithRedis(ctx, c, func(cache *redis.Store) error { return copies.Sweep(ctx, cache, prefixes, user) })
	if err != nil {
		return fmt.Errorf("its Redis was not searched; verify from a machine that reaches the Redis of every region: %w", err)
	}
	return nil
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
