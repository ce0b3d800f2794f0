package redis_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/configtest"
)

func TestMain(m *testing.M) { containers.Main(m) }

// Case names a row of testcontainers/suites/tiertest/testdata/cases.tsv that the test shows to hold.
func Case(t *testing.T, number int) { t.Logf("case %d", number) }

// cells is a store with the shortcuts of tests.
type cells struct {
	*redis.Store
	testing.TB
}

func config(addrs ...string) redis.Config {
	c := configtest.Redis(addrs...)
	c.Prefix = rand.Text()[:8] + ":"
	// Tests share two cores with other tests. Those that are about the timeout set it.
	c.Timeout = 10 * time.Second
	return c
}

func open(tb testing.TB, c redis.Config) cells {
	tb.Helper()
	s, err := redis.Open(tb.Context(), c)
	require.NoError(tb, err)
	tb.Cleanup(func() { require.NoError(tb, s.Close()) })
	return cells{s, tb}
}

// settled returns a store whose nodes it has known for long.
func settled(tb testing.TB, c redis.Config) cells {
	tb.Helper()
	s := open(tb, c)
	keys := counters(200) // with such a number every node is asked
	require.Eventually(tb, func() bool { return s.failures(keys) == 0 }, time.Minute, 10*time.Millisecond, "a busy node may take longer than the timeout")
	s.Settle()
	return s
}

// both runs a test on one Redis and on a cluster.
func both(t *testing.T, f func(t *testing.T, addrs []string)) {
	t.Run("one", func(t *testing.T) { f(t, []string{containers.SharedRedis(t).Addr()}) })
	t.Run("cluster", func(t *testing.T) { f(t, containers.SharedRedisCluster(t).Addrs()) })
}

func counter(id int) store.CacheKey {
	return store.CacheKey{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(id)}}
}

func edge(id, user int) store.CacheKey {
	k := counter(id)
	k.User = likes.UserID(user)
	return k
}

func counters(n int) []store.CacheKey {
	keys := make([]store.CacheKey, n)
	for i := range keys {
		keys[i] = counter(i + 1)
	}
	return keys
}

func value(version, n int64) store.CacheValue { return store.CacheValue{Version: version, N: n} }

func newMark() (id store.LeaseID) {
	_, _ = rand.Read(id[:])
	return id
}

func (s cells) get(keys ...store.CacheKey) []store.CacheEntry {
	out := make([]store.CacheEntry, len(keys))
	s.Get(s.Context(), keys, out)
	return out
}

// one reads a cell that can be read.
func (s cells) one(k store.CacheKey) store.CacheEntry {
	s.Helper()
	c := s.get(k)[0]
	require.NoError(s, c.Err)
	return c
}

func (s cells) mark(id store.LeaseID, keys ...store.CacheKey) {
	s.Helper()
	out := make([]error, len(keys))
	s.TakeLeases(s.Context(), id, keys, out)
	for _, err := range out {
		require.NoError(s, err)
	}
}

// offer puts the same value into cells.
func (s cells) offer(id store.LeaseID, v store.CacheValue, keys ...store.CacheKey) error {
	values, out := make([]store.CacheValue, len(keys)), make([]error, len(keys))
	for i := range values {
		values[i] = v
	}
	s.Put(s.Context(), id, keys, values, out)
	for _, err := range out {
		if err != nil {
			return err
		}
	}
	return nil
}

func (s cells) put(id store.LeaseID, v store.CacheValue, keys ...store.CacheKey) {
	s.Helper()
	require.NoError(s, s.offer(id, v, keys...))
}

// fill marks cells and puts a value there.
func (s cells) fill(v store.CacheValue, keys ...store.CacheKey) {
	s.Helper()
	id := newMark()
	s.mark(id, keys...)
	s.put(id, v, keys...)
}

func (s cells) holds(v store.CacheValue, keys ...store.CacheKey) {
	s.Helper()
	for i, c := range s.get(keys...) {
		require.Equal(s, store.CacheEntry{CacheValue: v, Present: true}, c, "%v", keys[i])
	}
}

func (s cells) misses(keys ...store.CacheKey) {
	s.Helper()
	for i, c := range s.get(keys...) {
		require.Equal(s, store.CacheEntry{}, c, "%v", keys[i])
	}
}

func (s cells) ttl(k store.CacheKey) time.Duration {
	s.Helper()
	d, err := s.Client().PTTL(s.Context(), s.Key(k)).Result()
	require.NoError(s, err)
	return d
}

func TestPut(t *testing.T) {
	both(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		for name, k := range map[string]store.CacheKey{"counter": counter(1), "shard": shardOf(1), "edge": edge(1, 7)} {
			t.Run(name, func(t *testing.T) {
				s := cells{s.Store, t}
				a, b := newMark(), newMark()
				s.misses(k)
				s.put(a, value(5, 1), k)
				s.misses(k) // there was no mark
				s.put(store.LeaseID{}, value(5, 1), k)
				s.misses(k)

				s.mark(a, k)
				require.Equal(t, store.CacheEntry{Leased: k.User != 0}, s.one(k))
				s.put(b, value(5, 1), k) // without its own lease, so a's lease is revoked
				s.misses(k)
				s.put(a, value(5, 1), k)
				s.misses(k)

				s.mark(a, k)
				s.mark(b, k)
				s.put(a, value(5, 1), k)
				require.Equal(t, store.CacheEntry{CacheValue: value(5, 1), Present: true, Leased: k.User != 0}, s.one(k))
				s.put(b, value(4, 0), k) // older: only the mark goes
				s.holds(value(5, 1), k)
				s.put(b, value(6, 0), k) // newer, without a mark
				s.holds(value(6, 0), k)
				s.put(b, value(6, 1), k) // as new: the one that is there stays
				s.holds(value(6, 0), k)
				s.put(store.LeaseID{}, store.CacheValue{Epoch: 1, Version: 1, N: 1}, k)
				if name == "counter" { // a new epoch empties an item's hash
					s.misses(k)
					s.fill(store.CacheValue{Epoch: 1, Version: 1, N: 1}, k)
				}
				s.holds(store.CacheValue{Epoch: 1, Version: 1, N: 1}, k)
				s.put(store.LeaseID{}, value(9, 0), k) // of an older epoch
				s.holds(store.CacheValue{Epoch: 1, Version: 1, N: 1}, k)
			})
		}
	})
}

func TestDrop(t *testing.T) {
	both(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		var keys []store.CacheKey
		for id := range 50 {
			keys = append(keys, counter(id+1), edge(id+1, 7))
		}
		s.fill(value(5, 1), keys...)
		mark := newMark()
		s.mark(mark, keys[0])
		out := make([]error, len(keys)-1)
		s.Drop(t.Context(), keys[:len(keys)-1], out)
		for _, err := range out {
			require.NoError(t, err)
		}
		s.misses(keys[:len(keys)-1]...)
		s.holds(value(5, 1), keys[len(keys)-1])
		s.put(mark, value(4, 1), keys[0]) // the mark went too
		s.misses(keys[0])
		s.Drop(t.Context(), keys, make([]error, len(keys))) // empty ones are no error
		s.misses(keys...)
	})
}

// TestVersionsAreNotNumbers: in Lua 2^53 and 2^53+1 are equal.
func TestVersionsAreNotNumbers(t *testing.T) {
	s := settled(t, config(containers.SharedRedis(t).Addr()))
	const big = 1<<62 + 1<<53
	k := edge(1, 1)
	s.fill(value(big+1, 1), k)
	s.put(store.LeaseID{}, value(big, 0), k)
	s.holds(value(big+1, 1), k)
	s.put(store.LeaseID{}, value(big+2, 0), k)
	s.holds(value(big+2, 0), k)
}

func TestTTL(t *testing.T) {
	both(t, func(t *testing.T, addrs []string) {
		cfg := config(addrs...)
		s := open(t, cfg)
		s.misses(counters(200)...) // every node is met
		c, e := counter(1), edge(1, 2)
		s.mark(newMark(), c, e)
		require.InDelta(t, redis.MarkTTL.Seconds(), s.ttl(c).Seconds(), 5)
		s.fill(value(1, 1), c, e) // a history that the store has only just met
		require.LessOrEqual(t, s.ttl(c), redis.YoungTTL)
		require.LessOrEqual(t, s.ttl(e), redis.YoungTTL)
		require.Positive(t, s.ttl(c))
		s.mark(newMark(), c)
		require.LessOrEqual(t, s.ttl(c), redis.YoungTTL, "a mark does not prolong a value")
		s.Settle()
		s.put(store.LeaseID{}, value(2, 1), c, e)
		require.LessOrEqual(t, s.ttl(c), redis.YoungTTL, "nor does another value")
		c, e = counter(3), edge(3, 3)
		s.fill(value(1, 1), c, e)
		require.InDelta(t, cfg.CounterTTL.Seconds(), s.ttl(c).Seconds(), cfg.CounterTTL.Seconds()/9)
		require.InDelta(t, cfg.RecentTTL.Seconds(), s.ttl(e).Seconds(), cfg.RecentTTL.Seconds()/9)
		s.mark(newMark(), c)
		require.Greater(t, s.ttl(c), redis.MarkTTL, "a mark does not shorten a value's time")
	})
	least, most := 2*time.Hour, time.Duration(0)
	for range 1000 {
		d := redis.TTL(time.Hour, false)
		least, most = min(least, d), max(most, d)
	}
	require.GreaterOrEqual(t, least, 54*time.Minute)
	require.LessOrEqual(t, most, 66*time.Minute)
	require.Greater(t, most-least, 10*time.Minute)
}

func TestManyKeysInOneCall(t *testing.T) {
	Case(t, 103)
	both(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		keys := counters(500)
		id := newMark()
		var known []store.CacheKey
		var values []store.CacheValue
		for i := 0; i < len(keys); i += 2 {
			known = append(known, keys[i])
			values = append(values, value(int64(i), int64(1000+i)))
		}
		s.mark(id, known...)
		out := make([]error, len(known))
		s.Put(t.Context(), id, known, values, out)
		for i, c := range s.get(keys...) {
			require.NoError(t, c.Err)
			require.Equal(t, i%2 == 0, c.Present, "unknown is a miss and not 0")
			if c.Present {
				require.Equal(t, value(int64(i), int64(1000+i)), c.CacheValue)
			}
		}
		// The same cell twice, edges and counters mixed, nothing at all.
		mixed := []store.CacheKey{keys[0], edge(1, 1), keys[0], keys[1]}
		got := s.get(mixed...)
		require.Equal(t, got[0], got[2])
		require.True(t, got[0].Present)
		require.False(t, got[1].Present || got[3].Present)
		require.Empty(t, s.get())
	})
}

// TestOtherHistories: values on a promoted replica or in a restored dump are misses.
func TestOtherHistories(t *testing.T) {
	server := containers.StartRedis(t, "--enable-debug-command", "yes")
	cfg := config(server.Addr())
	s, other := settled(t, cfg), settled(t, cfg)
	c, e := counter(1), edge(1, 1)
	a := newMark()
	s.fill(value(7, 1), c, e)
	s.mark(a, c, e)
	require.NoError(t, s.Client().Do(t.Context(), "debug", "change-repl-id").Err())
	s.misses(c, e) // not even marked
	s.put(a, value(8, 1), c, e)
	s.misses(c, e) // the mark is of the other history too
	s.fill(value(3, 1), c, e)
	require.LessOrEqual(t, s.ttl(c), redis.YoungTTL, "the new history is young")
	s.holds(value(3, 1), c, e)

	// The other instance has not read yet and writes with the old label.
	require.NoError(t, other.offer(store.LeaseID{}, value(9, 1), c, e))
	s.misses(c, e)
	other.misses(c, e)
	require.NoError(t, other.offer(store.LeaseID{}, value(9, 1), c, e))
	s.misses(c, e)
}

// TestWrongLabel: a write with an outdated replication id is never served, and cannot restore a replaced value.
func TestWrongLabel(t *testing.T) {
	cfg := config(containers.SharedRedis(t).Addr())
	s, wrong := settled(t, cfg), settled(t, cfg)
	c := counter(1)
	wrong.Mislabel("0123456789ab")
	wrong.fill(value(9, 1), c)
	s.misses(c)
	s.fill(value(3, 1), c)
	s.holds(value(3, 1), c)
	wrong.Mislabel("0123456789ab")
	wrong.put(store.LeaseID{}, value(2, 1), c)
	require.False(t, s.one(c).Present)
}

func TestReplicaHasNoCells(t *testing.T) {
	t.Parallel()
	master, replica := containers.StartRedis(t), containers.StartRedis(t)
	s := settled(t, config(replica.Addr()))
	s.fill(value(1, 1), counter(1))
	s.holds(value(1, 1), counter(1))
	// It keeps what it has while it cannot reach the master.
	require.NoError(t, s.Client().Do(t.Context(), "replicaof", "127.0.0.1", "1").Err())
	s.misses(counter(1))
	out := make([]error, 1)
	s.TakeLeases(t.Context(), newMark(), []store.CacheKey{counter(1)}, out)
	require.ErrorIs(t, out[0], likes.ErrUnavailable)
	require.ErrorIs(t, s.offer(store.LeaseID{}, value(1, 1), counter(1)), likes.ErrUnavailable)
	require.NoError(t, s.Client().Do(t.Context(), "replicaof", "no", "one").Err())
	s.misses(counter(1))
	s.fill(value(2, 1), counter(1))
	s.holds(value(2, 1), counter(1))
	_ = master
}

func TestScriptIsLoadedAgain(t *testing.T) {
	both(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		keys := counters(50)
		id := newMark()
		s.mark(id, keys...)
		require.NoError(t, s.each(func(ctx context.Context, n *driver.Client) error { return n.ScriptFlush(ctx).Err() }))
		s.put(id, value(1, 1), keys...)
		s.holds(value(1, 1), keys...)
	})
}

// each runs f on every master.
func (s cells) each(f func(context.Context, *driver.Client) error) error {
	c, ok := s.Client().(*driver.ClusterClient)
	if !ok {
		return fmt.Errorf("%T is no cluster client", s.Client())
	}
	return c.ForEachMaster(s.Context(), f)
}

func TestFlush(t *testing.T) {
	both(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		keys := append(counters(20), edge(1, 1), edge(2, 2))
		s.fill(value(1, 1), keys...)
		id := newMark()
		s.mark(id, keys...)
		require.NoError(t, s.each(func(ctx context.Context, n *driver.Client) error { return n.FlushAll(ctx).Err() }))
		s.misses(keys...)
		s.put(id, value(1, 1), keys...)
		s.misses(keys...) // the marks are gone as well
		s.fill(value(2, 1), keys...)
		s.holds(value(2, 1), keys...)
	})
}

// shardOf is a count that has a key of its own, unlike those in an item's hash.
func shardOf(id int) store.CacheKey { return store.CacheKeyOf(store.KeyOf(counter(id)).Shard(0)) }
