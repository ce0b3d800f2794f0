package redis_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
	"likectl/pkg/store/redis/substitute"
	containers "likectl/testcontainers"
)

// reader follows the log of changed counts.
type reader struct {
	cells
	cursor string
}

func follow(s cells) *reader {
	r := &reader{cells: s}
	r.requireGap("a new reader")
	r.requireGap("the servers may have just failed over")
	r.Settle()
	r.requireGap("the first cursor")
	r.requireChanges()
	return r
}

func (r *reader) poll() ([]store.Key, bool) {
	keys, next, complete, err := r.Changes(r.Context(), r.cursor)
	require.NoError(r, err)
	r.cursor = next
	return keys, complete
}

func (r *reader) requireGap(why string) {
	r.Helper()
	_, complete := r.poll()
	require.False(r, complete, why)
}

// requireChanges announces each key, and expects exactly those.
func (r *reader) requireChanges(want ...store.Key) {
	r.Helper()
	for _, k := range want {
		require.NoError(r, r.Announce(r.Context(), []store.Key{k, k}))
	}
	keys, complete := r.poll()
	require.True(r, complete)
	require.Equal(r, want, keys)
}

var someCounts = []store.Key{{Counter: 200, Item: likes.Item{Type: 300, ID: math.MaxInt64}}, store.KeyOf(counter(1))}

func TestChanges_AreCompleteOrSaySo(t *testing.T) {
	test := func(t *testing.T, addrs []string) {
		c := config(addrs...)
		r := follow(open(t, c))
		r.requireChanges(someCounts...)
		var many []store.Key
		for _, k := range counters(40_000) {
			many = append(many, store.KeyOf(k))
		}
		for why, lose := range map[string]func() error{
			"evicted":   func() error { return r.Client().Del(t.Context(), c.Prefix+"changed").Err() },
			"too large": func() error { return r.Announce(t.Context(), many) },
			"trimmed": func() error {
				return errors.Join(r.Announce(t.Context(), many[:20_000]), r.Announce(t.Context(), many[20_000:]))
			},
		} {
			require.NoError(t, lose())
			r.requireGap(why)
			r.requireChanges(someCounts...)
		}
	}
	both(t, test)
	embedded, err := substitute.Start(t.Context())
	require.NoError(t, err)
	defer embedded.Close()
	t.Run("embedded", func(t *testing.T) { test(t, []string{embedded.Addr()}) })
}

func TestChanges_CarryValuesUntilTheLogFills(t *testing.T) {
	r := follow(open(t, config(containers.SharedRedis(t).Addr())))
	announce := func(n int) (sent, got []store.Key) {
		changes := make([]localcache.Change, n)
		for i, k := range counters(n) {
			changes[i] = localcache.Change{Key: store.KeyOf(k), Value: store.CacheValue{Epoch: 1 << 32, Version: int64(n - i), N: 7}, Read: time.Now()}
		}
		sent = localcache.Announcement(changes)
		require.NoError(t, r.Announce(t.Context(), sent))
		got, complete := r.poll()
		require.True(t, complete)
		return sent, got
	}
	sent, got := announce(3)
	require.Equal(t, sent, got)
	sent, got = announce(20_000)
	require.Equal(t, slices.DeleteFunc(sent, func(k store.Key) bool { return k.Counter == 0 }), got)
}

func TestChanges_AreNotSentWhileReadersCannotFollow(t *testing.T) {
	both(t, func(t *testing.T, addrs []string) {
		r, now := follow(open(t, config(addrs...))), time.Now().Add(time.Hour) // so that real time does not matter
		require.True(t, r.CountAnnounced(now, 100_000))
		require.True(t, r.CountAnnounced(now.Add(time.Second), 100_000))
		require.False(t, r.CountAnnounced(now.Add(time.Second), 100_000))
		require.False(t, r.CountAnnounced(now.Add(2*time.Second), 1), "the last second counts too")
		require.True(t, r.CountAnnounced(now.Add(3*time.Second), 1))
		r.requireChanges(someCounts...)

		r.CountAnnounced(now, 200_000)
		require.NoError(t, r.Announce(t.Context(), someCounts))
		r.requireGap("the log was deleted")
	})
}

// deletions is a hook that counts the DEL commands.
type deletions struct{ atomic.Int64 }

func (*deletions) DialHook(next driver.DialHook) driver.DialHook { return next }

func (*deletions) ProcessPipelineHook(next driver.ProcessPipelineHook) driver.ProcessPipelineHook {
	return next
}

func (d *deletions) ProcessHook(next driver.ProcessHook) driver.ProcessHook {
	return func(ctx context.Context, cmd driver.Cmder) error {
		if cmd.Name() == "del" {
			d.Add(1)
		}
		return next(ctx, cmd)
	}
}

func TestChanges_WritersShareTheDeletionsOfAFlood(t *testing.T) {
	both(t, func(t *testing.T, addrs []string) {
		r, sent := follow(open(t, config(addrs...))), new(deletions)
		r.Client().AddHook(sent)
		r.CountAnnounced(time.Now().Add(time.Hour), 200_000)
		began := time.Now()
		for range 5 {
			var lanes errgroup.Group
			for range 200 {
				lanes.Go(func() error { return r.Announce(t.Context(), someCounts) })
			}
			require.NoError(t, lanes.Wait())
			r.requireGap("the log was deleted")
		}
		require.GreaterOrEqual(t, sent.Load(), int64(5))
		require.LessOrEqual(t, sent.Load(), 17+time.Since(began).Milliseconds()/20, "of 1,000 announcements")
	})
}

func TestChanges_ThroughAHalfReshardAndAFailover(t *testing.T) {
	t.Parallel()
	cluster, ctx := containers.StartRedisCluster(t), t.Context()
	c := config(cluster.Addrs()...)
	admin := open(t, c)
	r, log := follow(settled(t, asInTheManual(t, c))), c.Prefix+"changed"
	masters := []string{cluster.MasterOf(t, log)}
	for n := 1; len(masters) < 3; n++ {
		if addr := cluster.MasterOf(t, strconv.Itoa(n)); !slices.Contains(masters, addr) {
			masters = append(masters, addr)
		}
	}
	from, to := direct(t, masters[0]), direct(t, masters[1])
	slot := from.ClusterKeySlot(ctx, log).Val()
	require.NoError(t, to.Do(ctx, "cluster", "setslot", slot, "importing", from.ClusterMyID(ctx).Val()).Err())
	require.NoError(t, from.Do(ctx, "cluster", "setslot", slot, "migrating", to.ClusterMyID(ctx).Val()).Err())
	r.requireChanges(someCounts...)
	host, port := split(masters[1])
	require.NoError(t, from.Migrate(ctx, host, port, log, 0, time.Minute).Err())
	r.requireGap("the log is on another node")
	r = follow(r.cells)
	r.requireChanges(someCounts...)

	replicated(t, admin)
	cluster.KillNode(t, masters[2])
	require.Eventually(t, func() bool {
		_, next, complete, err := r.Changes(ctx, r.cursor)
		return err == nil && !complete && next == ""
	}, time.Minute, 10*time.Millisecond, "counts that were read from the old master of any slot may be outdated")
}
