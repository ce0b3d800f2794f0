package redis_test

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

// truth is the authoritative count, under a lock.
type truth struct {
	mu      sync.Mutex
	version int64
}

func (u *truth) read() store.CacheValue {
	u.mu.Lock()
	defer u.mu.Unlock()
	return value(u.version, u.version*10)
}

func (u *truth) change() store.CacheValue {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.version++
	return value(u.version, u.version*10)
}

// TestWritersReadersAndEvictions runs the protocol of a cache as tier 2 does, from two instances, while cells are
// evicted. Two things are true at any time: after a writer's put nobody reads anything older, and each value matches
// its version.
func TestWritersReadersAndEvictions(t *testing.T) {
	const cellsUsed, rounds, workers = 4, 150, 8
	both(t, func(t *testing.T, addrs []string) {
		cfg := config(addrs...)
		instances := []cells{settled(t, cfg), settled(t, cfg)}
		keys := append(counters(cellsUsed-1), edge(1, 1))
		truths := make([]truth, len(keys))
		var all sync.WaitGroup
		var mu sync.Mutex
		seen := map[string]int{}
		note := func(what string) { mu.Lock(); seen[what]++; mu.Unlock() }
		for range workers {
			all.Go(func() {
				for range rounds {
					s, n := instances[rand.IntN(2)], rand.IntN(len(keys))
					k, u := keys[n], &truths[n]
					switch rand.IntN(8) {
					case 0: // evict
						_ = s.Client().Del(t.Context(), s.Key(k)).Err()
						note("evicted")
					case 1, 2, 3: // write
						id, out := newMark(), make([]error, 1)
						s.TakeLeases(t.Context(), id, keys[n:n+1], out)
						v := u.change()
						if s.offer(id, v, k) != nil {
							continue
						}
						if c := s.get(k)[0]; c.Present && c.Version < v.Version {
							note("older than the last put")
						}
					default: // read, and fill what is missing
						c := s.get(k)[0]
						switch {
						case c.Err != nil:
						case c.Present:
							note("hit")
							if c.N != c.Version*10 || c.Version > u.read().Version {
								note("never true")
							}
						default:
							note("miss")
							id, out := newMark(), make([]error, 1)
							s.TakeLeases(t.Context(), id, keys[n:n+1], out)
							_ = s.offer(id, u.read(), k)
						}
					}
				}
			})
		}
		all.Wait()
		t.Log(seen)
		require.Zero(t, seen["older than the last put"])
		require.Zero(t, seen["never true"])
		for _, what := range []string{"hit", "miss", "evicted"} {
			require.Positive(t, seen[what], what)
		}
		for n, k := range keys {
			for _, s := range instances {
				if c := s.one(k); c.Present {
					require.Equal(t, truths[n].read(), c.CacheValue, "at rest")
				}
				require.False(t, s.one(k).Leased, "all took their marks away")
			}
		}
	})
}

// TestSlotsMove: while the slots of a cluster move, calls fail
// and none is CROSSSLOT, and afterwards all are right again.
func TestSlotsMove(t *testing.T) {
	t.Parallel()
	c := containers.StartRedisCluster(t)
	s := settled(t, config(c.Addrs()...))
	keys := counters(100)
	s.fill(value(1, 1), keys...)
	slot, err := s.Client().ClusterKeySlot(t.Context(), s.Key(keys[0])).Result()
	require.NoError(t, err)
	from := s.masterOf(keys[0])
	_, others := s.owned(from, 100)
	to := s.masterOf(others[0])
	source, target := direct(t, from), direct(t, to)
	id := func(n *driver.Client) string {
		v, err := n.Do(t.Context(), "cluster", "myid").Text()
		require.NoError(t, err)
		return v
	}
	require.NoError(t, target.Do(t.Context(), "cluster", "setslot", slot, "importing", id(source)).Err())
	require.NoError(t, source.Do(t.Context(), "cluster", "setslot", slot, "migrating", id(target)).Err())
	names, err := source.ClusterGetKeysInSlot(t.Context(), int(slot), 1000).Result()
	require.NoError(t, err)
	for _, name := range names {
		host, port := split(to)
		require.NoError(t, source.Migrate(t.Context(), host, port, name, 0, 30*time.Second).Err())
	}
	require.Error(t, s.get(keys[0])[0].Err, "ASK")
	for _, n := range []*driver.Client{target, source} {
		require.NoError(t, n.Do(t.Context(), "cluster", "setslot", slot, "node", id(target)).Err())
	}
	require.LessOrEqual(t, s.failures(keys), len(names), "MOVED, for the one slot, which keys may share")
	eventually(t, 30*time.Second, func() bool { return s.failures(keys) == 0 }, "the state was read again")
	require.Equal(t, to, s.masterOf(keys[0]))
	s.misses(keys[0]) // it has the label of its previous node
	s.fill(value(2, 2), keys...)
	s.holds(value(2, 2), keys...)
}
