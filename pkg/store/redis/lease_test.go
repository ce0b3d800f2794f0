package redis_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	"likectl/pkg/store/redis"
)

// leasedElsewhere is a database whose lease another Redis has until it expires.
type leasedElsewhere struct {
	store.CacheLeases

	expired bool
}

func (l *leasedElsewhere) LeaseCache(_ context.Context, lease store.CacheLease) (bool, string, error) {
	return l.expired && lease.TakeExpired, "another", nil
}

func TestARedisThatWasBypassedStartsEmpty(t *testing.T) {
	both(t, func(t *testing.T, addrs []string) {
		ctx, key := t.Context(), counter(1)
		cache := settled(t, config(addrs...))
		cache.OwnerCheck(ctx, redis.Tenant{Store: "one", Claims: true})()
		cache.fill(value(1, 1), key)
		require.True(t, cache.one(key).Present)

		leases := new(leasedElsewhere)
		check := cache.OwnerCheck(ctx, redis.Tenant{Store: "one", Claims: true, Leases: leases})
		check()
		require.ErrorContains(t, cache.Ping(ctx), "another Redis")

		leases.expired = true
		for range 20 {
			check()
		}
		require.NoError(t, cache.Ping(ctx))
		require.False(t, cache.one(key).Present)
	})
}
