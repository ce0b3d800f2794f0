package redis_test

import (
	"context"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/ratelimit"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/redis/limits"
	containers "likectl/testcontainers"
)

// owned sorts cells into those of one node and the others.
func (s cells) owned(addr string, n int) (its, others []store.CacheKey) {
	s.Helper()
	for _, k := range counters(n) {
		if s.masterOf(k) == addr {
			its = append(its, k)
		} else {
			others = append(others, k)
		}
	}
	require.NotEmpty(s, its)
	require.NotEmpty(s, others)
	return its, others
}

// eventually waits for a condition that asks servers.
func eventually(t *testing.T, d time.Duration, ok func() bool, what string) {
	t.Helper()
	require.Eventually(t, ok, d, 10*time.Millisecond, what)
}

func TestKilledMaster(t *testing.T) {
	c := containers.StartRedisCluster(t)
	s := settled(t, config(c.Addrs()...))
	victim := c.MasterOf(t, s.Key(counter(1)))
	its, others := s.owned(victim, 100)
	s.fill(value(5, 5), append(its, others...)...)
	replicated(t, s)

	// Somebody reads and writes all the time.
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	var wrong, failed, served atomic.Int64
	for range 4 {
		load.Go(func() {
			for ctx.Err() == nil {
				for i, cell := range s.get(append(its, others...)...) {
					switch {
					case ctx.Err() != nil:
					case cell.Err != nil && i < len(its):
						failed.Add(1)
					case cell.Err != nil || cell.Present && cell.Version < 5:
						if wrong.Add(1) < 10 {
							t.Logf("a cell that was to be served: %+v", cell)
						}
					case cell.Present:
						served.Add(1)
					}
				}
				_ = s.offer(store.LeaseID{}, value(5, 5), its[0])
			}
		})
	}
	killed := time.Now()
	c.KillNode(t, victim)
	promoted := make(chan time.Duration, 1)
	load.Go(func() { // asked beside the store: when has the slot a new master?
		defer close(promoted)
		for ctx.Err() == nil {
			if n := promotedFor(ctx, c, victim); n {
				promoted <- time.Since(killed)
				return
			}
		}
	})
	eventually(t, time.Minute, func() bool {
		id := newMark()
		out := make([]error, 1)
		s.TakeLeases(t.Context(), id, its[:1], out)
		return out[0] == nil && s.offer(id, value(6, 6), its[0]) == nil && s.get(its[0])[0].Present
	}, "the killed master's cells never came back")
	back := time.Since(killed)
	failover := <-promoted
	stop()
	load.Wait()
	t.Logf("new master after %v, cells back after %v; %d reads failed meanwhile, %d served", failover, back, failed.Load(), served.Load())
	require.Less(t, back, failover+45*time.Second, "by default the driver looks for a new master after a minute")
	require.Positive(t, failed.Load(), "the fault was not felt")
	require.Zero(t, wrong.Load(), "a cell of another node failed, or a value was of no history")
	for _, cell := range s.get(its[1:]...) {
		require.NoError(t, cell.Err)
		require.False(t, cell.Present, "what the replica has is of the old history")
	}
	require.LessOrEqual(t, s.ttl(its[0]), redis.YoungTTL)
	s.fill(value(7, 7), its...) // the script is there
	s.holds(value(7, 7), its...)
	s.holds(value(5, 5), others...)
	require.NoError(t, s.Ping(t.Context()))
}

// TestPausedNode: a node that does not answer fails its own cells, within the
// timeout, and is back with the next call.
func TestPausedNode(t *testing.T) {
	t.Parallel()
	// Long enough to count as failed never: no failover.
	c := containers.StartRedisCluster(t, "--cluster-replica-no-failover", "yes")
	cfg := config(c.Addrs()...)
	cfg.Timeout = 50 * time.Millisecond
	s := settled(t, cfg)
	addr := c.MasterOf(t, s.Key(counter(1)))
	its, others := s.owned(addr, 100)
	eventually(t, time.Minute, func() bool { // under load a call may take longer
		id := newMark()
		all := append(append([]store.CacheKey{}, its...), others...)
		out := make([]error, len(all))
		s.TakeLeases(t.Context(), id, all, out)
		_ = s.offer(id, value(1, 1), all...)
		return s.present(all) == len(all)
	}, "fill")
	faults := map[string][2]func(testing.TB, string){
		"paused": {c.PauseNode, c.UnpauseNode},
		"cut":    {c.CutNode, func(tb testing.TB, _ string) { c.Heal(tb) }},
	}
	for name, f := range faults {
		t.Run(name, func(t *testing.T) {
			f[0](t, addr)
			fastest := time.Hour
			for range 20 { // the first ones break connections, the others have to open new ones
				begun := time.Now()
				out := s.get(append(append([]store.CacheKey{}, its...), others...)...)
				fastest = min(fastest, time.Since(begun))
				for _, cell := range out[:len(its)] {
					require.ErrorIs(t, cell.Err, likes.ErrUnavailable)
					require.False(t, cell.Present)
				}
			}
			errs := make([]error, len(its))
			s.TakeLeases(t.Context(), newMark(), its, errs)
			for _, err := range errs {
				require.Error(t, err)
			}
			require.Error(t, s.offer(store.LeaseID{}, value(2, 2), its...))
			require.ErrorContains(t, s.Ping(t.Context()), addr)
			require.Less(t, fastest, 2*time.Second, "every call waited for the driver's own timeout")
			eventually(t, time.Minute, func() bool { return s.present(others) == len(others) }, "the others go on")
			f[1](t, addr)
			eventually(t, time.Minute, func() bool { return s.failures(its) == 0 }, "back at once")
		})
	}
}

func (s cells) present(keys []store.CacheKey) (n int) {
	for _, c := range s.get(keys...) {
		if c.Present {
			n++
		}
	}
	return n
}

func (s cells) failures(keys []store.CacheKey) (n int) {
	for _, c := range s.get(keys...) {
		if c.Err != nil {
			n++
		}
	}
	return n
}

// TestLostWrites: a partitioned master keeps accepting writes while its replica is promoted. Neither node's values
// from before the failover may be served.
func TestLostWrites(t *testing.T) {
	t.Parallel()
	c := containers.StartRedisCluster(t, "--cluster-allow-reads-when-down", "no")
	cfg := config(c.Addrs()...)
	cfg.Timeout = 2 * time.Second
	s := settled(t, cfg)
	k := counter(1)
	s.fill(value(1, 1), k)
	replicated(t, s)
	master := c.MasterOf(t, s.Key(k))
	c.CutPeers(t, master)
	_ = s.offer(store.LeaseID{}, value(2, 2), k) // the old master takes it
	eventually(t, time.Minute, func() bool { return promotedFor(t.Context(), c, master) }, "promoted")
	eventually(t, time.Minute, func() bool {
		cell := s.get(k)[0]
		return cell.Err == nil && !cell.Present
	}, "the promoted replica has value 1, of the old history")
	eventually(t, time.Minute, func() bool { // the old master may still be asked who has the slot
		id, out := newMark(), make([]error, 1)
		s.TakeLeases(t.Context(), id, []store.CacheKey{k}, out)
		return out[0] == nil && s.offer(id, value(3, 3), k) == nil && s.present([]store.CacheKey{k}) == 1
	}, "the promoted replica takes a value")
	c.Heal(t)
	deadline := time.Now().Add(2 * time.Second)
	for time.Now().Before(deadline) {
		if cell := s.get(k)[0]; cell.Present {
			require.Equal(t, value(3, 3), cell.CacheValue)
		}
	}
}

// TestRestoredCopy: a server starts with the file of an hour ago.
func TestRestoredCopy(t *testing.T) {
	t.Parallel()
	server := containers.StartRedis(t, "--dir", "/tmp", "--dbfilename", "old.rdb")
	s := settled(t, config(server.Addr()))
	c, e := counter(1), edge(1, 1)
	s.fill(value(1, 1), c, e)
	id := newMark()
	s.mark(id, c, counter(2))
	require.NoError(t, s.Client().Save(t.Context()).Err())
	s.put(id, value(2, 2), c)
	server.Kill(t)
	require.Error(t, s.get(c)[0].Err)
	server.Start(t)
	exists, err := s.Client().Exists(t.Context(), s.Key(c)).Result()
	require.NoError(t, err)
	require.EqualValues(t, 1, exists, "the copy was restored")
	s.misses(c, e)
	s.put(id, value(3, 3), counter(2))
	s.misses(counter(2))
	s.fill(value(4, 4), c, e)
	s.holds(value(4, 4), c, e)
}

func TestServerIsAwayAtFirst(t *testing.T) {
	server := containers.SharedRedis(t)
	proxy := containers.NewProxy(t, server.Addr())
	proxy.Down(t)
	cfg := config(proxy.Addr())
	cfg.Timeout = 2 * time.Second
	s := open(t, cfg)
	used := []store.CacheEntry{{Present: true, Leased: true}} // of an earlier call
	s.Get(t.Context(), counters(1), used)
	require.ErrorIs(t, used[0].Err, likes.ErrUnavailable)
	require.False(t, used[0].Present || used[0].Leased)
	require.ErrorIs(t, s.Ping(t.Context()), likes.ErrUnavailable)
	_, err := s.Now(t.Context())
	require.ErrorIs(t, err, likes.ErrUnavailable)
	proxy.Up(t)
	eventually(t, time.Minute, func() bool { return s.failures(counters(1)) == 0 }, "recognised when it is there")
	s.Settle() // cells of a young history end within the timeout
	s.fill(value(1, 1), counter(1))
	s.holds(value(1, 1), counter(1))

	// The answer is lost: it may be done.
	proxy.LoseAnswers(t)
	require.ErrorIs(t, s.offer(store.LeaseID{}, value(2, 2), counter(1)), likes.ErrUncertain)
	proxy.Clear(t)
	eventually(t, time.Minute, func() bool { c := s.get(counter(1))[0]; return c.Err == nil }, "back")
	s.holds(value(2, 2), counter(1))
}

// TestAClusterThatNobodyHasCreated: its node answers, and has no slots. It is down until it has, and not there without
// any master to ask.
func TestAClusterThatNobodyHasCreated(t *testing.T) {
	t.Parallel()
	server := containers.StartRedis(t, "--cluster-enabled", "yes")
	s := open(t, config(server.Addr()))
	err := s.Ping(t.Context())
	require.ErrorIs(t, err, likes.ErrUnavailable)
	require.ErrorContains(t, err, "was not created yet")
	_, err = s.Inspect(t.Context())
	require.ErrorIs(t, err, likes.ErrUnavailable)

	node := driver.NewClient(&driver.Options{Addr: server.Addr()})
	defer func() { require.NoError(t, node.Close()) }()
	host, port, err := net.SplitHostPort(server.Addr())
	require.NoError(t, err)
	require.NoError(t, node.ConfigSet(t.Context(), "cluster-announce-ip", host).Err())
	require.NoError(t, node.ConfigSet(t.Context(), "cluster-announce-port", port).Err())
	require.NoError(t, node.ClusterAddSlotsRange(t.Context(), 0, 16383).Err())
	eventually(t, 20*time.Second, func() bool { return s.Ping(t.Context()) == nil }, "recognised when it is created")
	eventually(t, 20*time.Second, func() bool { return s.failures(counters(1)) == 0 }, "and used")
}

// TestFullServer: an entry that cannot be updated is deleted, so no stale value remains.
func TestFullServer(t *testing.T) {
	server := containers.StartRedis(t, "--maxmemory-policy", "noeviction")
	s := settled(t, config(server.Addr()))
	s.fill(value(1, 1), counter(1), edge(1, 1))
	require.NoError(t, s.Client().ConfigSet(t.Context(), "maxmemory", "1").Err())
	s.holds(value(1, 1), counter(1))
	s.put(store.LeaseID{}, value(2, 2), counter(1), edge(1, 1))
	s.misses(counter(1), edge(1, 1))
	out := make([]error, 1)
	s.TakeLeases(t.Context(), newMark(), []store.CacheKey{counter(1)}, out)
	require.ErrorIs(t, out[0], likes.ErrUnavailable)
	found, err := s.Inspect(t.Context())
	require.NoError(t, err)
	require.Equal(t, "noeviction", found.Nodes[0].Policy)
	require.EqualValues(t, 1, found.Nodes[0].MaxMemory)
	require.Greater(t, found.Nodes[0].Memory, found.Nodes[0].MaxMemory)
}

// TestSize checks the memory of a million counters.
func TestSize(t *testing.T) {
	const n, most = 20_000, 250
	s := settled(t, config(containers.StartRedis(t).Addr()))
	used := func() int64 {
		found, err := s.Inspect(t.Context())
		require.NoError(t, err)
		return found.Nodes[0].Memory
	}
	edges := make([]store.CacheKey, n)
	for i := range edges {
		edges[i] = edge(1_000_000+i, 1_000_000+i)
	}
	items := make([]store.CacheKey, n)
	for i := range items {
		items[i] = counter(1_000_000 + i)
	}
	v := store.CacheValue{Epoch: 1<<32 | 1, Version: 123_456, N: 123_456}
	for name, keys := range map[string][]store.CacheKey{"counters": items, "edges": edges} {
		before := used()
		for chunk := range slices.Chunk(keys, 500) {
			s.fill(v, chunk...)
		}
		each := (used() - before) / n
		size, err := s.Client().MemoryUsage(t.Context(), s.Key(keys[0])).Result()
		require.NoError(t, err)
		encoding, err := s.Client().ObjectEncoding(t.Context(), s.Key(keys[0])).Result()
		require.NoError(t, err)
		require.Equal(t, "listpack", encoding)
		require.LessOrEqual(t, each, int64(most))
		s.mark(newMark(), keys[0])
		marked, err := s.Client().MemoryUsage(t.Context(), s.Key(keys[0])).Result()
		require.NoError(t, err)
		t.Logf("%s: %d B each in all, MEMORY USAGE %d B, %d B with a mark", name, each, size, marked)
	}
}

func TestOpenRefuses(t *testing.T) {
	server := containers.StartRedis(t)
	first := open(t, config(server.Addr()))
	require.NoError(t, first.Client().ConfigSet(t.Context(), "requirepass", "right").Err())
	for name, change := range map[string]func(*redis.Config){
		"no address":  func(c *redis.Config) { c.Addrs = nil },
		"a URL":       func(c *redis.Config) { c.Addrs = []string{"redis://:secret@h:1/0"} },
		"no port":     func(c *redis.Config) { c.Addrs = []string{"localhost"} },
		"conns":       func(c *redis.Config) { c.MaxConns = 0 },
		"timeout":     func(c *redis.Config) { c.Timeout = 0 },
		"counter ttl": func(c *redis.Config) { c.CounterTTL = time.Second },
		"recent ttl":  func(c *redis.Config) { c.RecentTTL = -1 },
		"braces":      func(c *redis.Config) { c.Prefix = "{a}" },
		"no password": func(*redis.Config) {},
		"password":    func(c *redis.Config) { c.Password = "secret" },
		"two of them": func(c *redis.Config) {
			c.Password = "right"
			c.Addrs = []string{server.Addr(), containers.SharedRedis(t).Addr()}
		},
		"unknown user": func(c *redis.Config) { c.Username, c.Password = "nobody", "secret" },
	} {
		c := config(server.Addr())
		change(&c)
		_, err := redis.Open(t.Context(), c)
		require.Error(t, err, name)
		require.NotContains(t, err.Error(), "secret", name)
	}
	c := config(server.Addr())
	c.Password = "right"
	s := open(t, c)
	s.fill(value(1, 1), counter(1))
	require.NotContains(t, s.String(), "right")
}

// TestLeastPrivileges: the commands that docs/stores.md names are enough.
func TestLeastPrivileges(t *testing.T) {
	readme, err := os.ReadFile("../../../docs/stores.md")
	require.NoError(t, err)
	_, rule, found := strings.Cut(string(readme), "ACL SETUSER likectl on >PASSWORD ~* ")
	require.True(t, found)
	rule, _, _ = strings.Cut(rule, "\n")
	admin := open(t, config(containers.SharedRedis(t).Addr()))
	args := []any{"acl", "setuser", "least", "on", ">right", "~*"}
	for _, r := range strings.Fields(rule) {
		args = append(args, r)
	}
	require.NoError(t, admin.Client().Do(t.Context(), args...).Err())
	c := config(containers.SharedRedis(t).Addr())
	c.Username, c.Password = "least", "right"
	s := open(t, c)
	require.NoError(t, admin.Client().ScriptFlush(t.Context()).Err())
	s.fill(value(1, 1), counter(1), edge(1, 1))
	s.holds(value(1, 1), counter(1), edge(1, 1))
	require.NoError(t, admin.Client().Do(t.Context(), "hset", s.Key(counter(1)), "1", "spoilt").Err())
	s.misses(counter(1))
	s.fill(value(2, 1), counter(1))
	s.Settle()
	follow(s).requireChanges(someCounts...)
	require.NoError(t, s.Ping(t.Context()))
	_, err = s.Now(t.Context())
	require.NoError(t, err)
	_, err = s.Inspect(t.Context())
	require.NoError(t, err)
	// Those of tier 3 and of the limits send their scripts whole.
	require.NoError(t, s.Heartbeat(t.Context(), []store.Heartbeat{{At: time.UnixMicro(1), Epoch: 1}}))
	_, err = s.Heartbeats(t.Context())
	require.NoError(t, err)
	var errs [1]error
	s.Recents().Note(t.Context(), []store.CacheKey{edge(1, 1)}, []store.CacheValue{{Version: 1, N: 1}}, errs[:])
	require.NoError(t, errs[0])
	var recent [1]store.CacheEntry
	s.Recents().Get(t.Context(), []store.CacheKey{edge(1, 1)}, recent[:])
	require.NoError(t, recent[0].Err)
	cfg := limits.Default([]byte("a secret of the test"))
	cfg.Timeout = 10 * time.Second
	shared, err := limits.Start(s.Client(), cfg)
	require.NoError(t, err)
	_, err = shared.Take(t.Context(), ratelimit.Request{Bucket: "like", Key: "1", Limits: []ratelimit.Limit{{Max: 1, Window: time.Minute}}})
	require.NoError(t, err)
	require.NoError(t, shared.Close(t.Context()))
	require.Error(t, s.Client().FlushAll(t.Context()).Err(), "the rule restricts nothing")
}

func TestInspect(t *testing.T) {
	c := containers.SharedRedisCluster(t)
	s := open(t, config(c.Addrs()...))
	found, err := s.Inspect(t.Context())
	require.NoError(t, err)
	require.True(t, found.Cluster && found.Covered)
	require.Len(t, found.Nodes, 3)
	for _, n := range found.Nodes {
		require.Contains(t, c.Addrs(), n.Addr)
		require.Equal(t, 1, n.Replicas)
		require.Regexp(t, `^[789]\.`, n.Version)
		require.False(t, n.Old)
		require.True(t, n.StaleReads, "the test's cluster has it on")
		require.Less(t, n.Offset.Abs()-n.OffsetError, time.Second)
		require.Positive(t, n.Memory)
	}
	now, err := s.Now(t.Context())
	require.NoError(t, err)
	require.WithinDuration(t, time.Now(), now, time.Minute)

	one := open(t, config(containers.SharedRedis(t).Addr()))
	found, err = one.Inspect(t.Context())
	require.NoError(t, err)
	require.False(t, found.Cluster)
	require.True(t, found.Covered)
	require.Len(t, found.Nodes, 1)
	require.Equal(t, containers.SharedRedis(t).Addr(), found.Nodes[0].Addr)
}
