package redis_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/redis/sketches"
)

func TestTheCacheHasOneOwner(t *testing.T) {
	both(t, func(t *testing.T, addrs []string) {
		ctx, c, key := t.Context(), config(addrs...), counter(1)
		start := func(tenant redis.Tenant) (s cells, check func()) {
			s = settled(t, c)
			check = s.OwnerCheck(ctx, tenant)
			check()
			return s, check
		}
		earlier := settled(t, c)
		evictMarker := func() { require.NoError(t, earlier.Client().Del(ctx, c.Prefix+"owner").Err()) }
		earlier.fill(value(1, 1), key)

		first, checkFirst := start(redis.Tenant{Store: "first", Secret: "one", Claims: true})
		require.True(t, first.one(key).Present, "a rollout keeps the earlier release's entries")
		late, _ := start(redis.Tenant{Secret: "one"})
		require.NoError(t, late.Ping(ctx), "without a database, the secret decides")
		late, _ = start(redis.Tenant{Secret: "two"})
		require.ErrorIs(t, late.Ping(ctx), redis.ErrOtherStore)

		second, checkSecond := start(redis.Tenant{Store: "second", Secret: "one", Claims: true})
		_, heartbeatsErr := second.Heartbeats(ctx)
		_, _, _, changesErr := second.Changes(ctx, "")
		for _, err := range []error{second.Ping(ctx), second.get(key)[0].Err, heartbeatsErr, changesErr, second.Announce(ctx, []store.Key{{Counter: likes.Likes}})} {
			require.ErrorIs(t, err, redis.ErrOtherStore)
		}
		estimates := sketches.New(second.Client(), []string{"west"}).In(second)
		require.ErrorIs(t, estimates.Add(ctx, store.Key{}, 0, []likes.UserID{7}), redis.ErrOtherStore)
		require.NoError(t, second.Evict(ctx, []string{c.Prefix}, []store.CacheKey{edge(1, 7)}), "an erasure deletes its keys of earlier times")

		evictMarker()
		checkSecond()
		checkFirst()
		require.True(t, first.one(key).Present, "the owner puts its marker back")

		evictMarker()
		for range 20 {
			checkSecond()
		}
		require.False(t, second.one(key).Present, "the next owner sees none of its entries")
		checkFirst()
		require.ErrorIs(t, first.Ping(ctx), redis.ErrOtherStore)

		require.NoError(t, earlier.Client().Set(ctx, c.Prefix+"owner", "stopped,,,1", 0).Err())
		third, _ := start(redis.Tenant{Store: "third", Claims: true})
		require.False(t, third.one(key).Present, "an abandoned Redis is taken over at once")
	})
}
