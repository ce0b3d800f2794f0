package tier3_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

// Aggregator failure cases known from other counters, on real servers.

// toggler likes and unlikes for one user until it is told to stop.
type toggler struct {
	user likes.UserID
	last map[likes.Item]bool // the last acknowledged state
	n    int
	err  error
}

func (g *toggler) run(ctx context.Context, s likes.Service, items []likes.Item, stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		default:
		}
		m := likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: items[rand.IntN(len(items))], User: g.user}}
		if rand.IntN(2) == 0 {
			m.Op = likes.Clear
		}
		if err := retry.Do(ctx, func() error { return s.Apply(ctx, []likes.Mutation{m})[0].Err }); err != nil {
			g.err = fmt.Errorf("%v of %v: %w", m.Op, m.Edge, err)
			return
		}
		g.last[m.Edge.Item] = m.Op == likes.Set
		g.n++
	}
}

// TestAggregatorsComeAndGo: two processes serve all along, two others, which hold half of
// the partitions whenever they are there, come and go. The load goes on.
func TestAggregatorsComeAndGo(t *testing.T) {
	f := onServers(t, containers.SharedPostgres(t), containers.SharedRedisCluster(t), containers.SharedKafka(t))
	tiertest.Case(t, 68)
	stay := []*process{f.start(t, 0), f.start(t, 1)}
	defer func() {
		for _, p := range stay {
			leave(t, p)
		}
	}()
	var items []likes.Item
	for i := range likes.ItemID(12) {
		items = append(items, likes.Item{Type: 1, ID: 1 + i})
	}
	stop, all := make(chan struct{}), make([]*toggler, 8)
	var load sync.WaitGroup
	for i := range all {
		all[i] = &toggler{user: likes.UserID(1 + i), last: map[likes.Item]bool{}}
		load.Go(func() { all[i].run(t.Context(), stay[i%len(stay)], items, stop) })
	}
	come := [2]*process{}
	tick := time.NewTicker(longtest.Pick(500*time.Millisecond, 2*time.Second))
	defer tick.Stop()
	for turn := range 5 { // + + - + -, and both are gone in the end
		<-tick.C
		switch n := []int{0, 1, 0, 0, 1}[turn]; come[n] {
		case nil:
			come[n] = f.start(t, 2+n)
		default:
			leave(t, come[n])
			come[n] = nil
		}
	}
	close(stop)
	load.Wait()
	for _, p := range come {
		if p != nil {
			leave(t, p)
		}
	}
	require.NoError(t, settled(t.Context(), stay))
	likers, total := map[likes.Item]int64{}, 0
	for _, g := range all {
		require.NoError(t, g.err)
		total += g.n
		for _, p := range stay {
			members, err := tiertest.ReadEdges(t.Context(), p, likes.Likes, g.user, items...)
			require.NoError(t, err)
			for i, m := range members {
				require.Equal(t, g.last[items[i]], m.Liked, "user %d, item %d: the last acknowledged operation wins", g.user, items[i].ID)
			}
		}
		for item, liked := range g.last {
			if liked {
				likers[item]++
			}
		}
	}
	for _, p := range stay {
		counts, err := tiertest.ReadCounts(t.Context(), p, likes.Likes, items...)
		require.NoError(t, err)
		for i, c := range counts {
			require.Equal(t, likers[items[i]], c.N, "item %d", items[i].ID)
		}
	}
	noDrift(t, stay[0], items)
	t.Logf("%d operations, all counted once", total)
}

// leave stops a process. It ignores a timeout while releasing its partitions.
func leave(t *testing.T, p *process) {
	t.Helper()
	if err := p.close(context.WithoutCancel(t.Context())); err != nil {
		require.ErrorIs(t, err, likes.ErrUnavailable)
		t.Logf("left without a word: %v", err)
	}
}

func noDrift(t *testing.T, p *process, items []likes.Item) {
	t.Helper()
	keys := make([]store.Key, len(items))
	for i, item := range items {
		keys[i] = store.Key{Counter: likes.Likes, Item: item}
	}
	a, err := p.all.AuditItem(t.Context(), keys)
	require.NoError(t, err)
	require.Empty(t, a.Drifts)
}

// TestAWindowEndsBetweenItsCounterAndItsCommit kills a window's session after it has updated the like counter, while
// it waits for a conflicting view. Nothing may remain, and the next window must apply everything once.
func TestAWindowEndsBetweenItsCounterAndItsCommit(t *testing.T) {
	f := onServers(t, containers.SharedPostgres(t), containers.SharedRedisCluster(t), containers.SharedKafka(t))
	tiertest.Case(t, 69)
	p := f.start(t, 0)
	defer leave(t, p)
	item := likes.Item{Type: 1, ID: 69}
	slots, err := shard.Even(databases)
	require.NoError(t, err)
	var conns [2]*pgx.Conn // within a transaction, the list of waiters would not refresh
	for i := range conns {
		conns[i], err = pgx.Connect(t.Context(), f.dsns[slots.Database(item)])
		require.NoError(t, err)
		defer func() { require.NoError(t, conns[i].Close(context.WithoutCancel(t.Context()))) }()
	}

	const likers = 3
	for u := range likes.UserID(likers) {
		lock, err := conns[0].Begin(t.Context())
		require.NoError(t, err)
		view := likes.NewEventID(time.Now())
		_, err = lock.Exec(t.Context(), "insert into tally_events (counter, item_type, item_id, event_id, at) values ($1, $2, $3, $4, now())",
			int16(likes.Views), int16(item.Type), int64(item.ID), [16]byte(view))
		require.NoError(t, err)
		for _, r := range p.Apply(t.Context(), []likes.Mutation{
			{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: 1 + u}},
			{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: item}, Event: view},
		}) {
			require.NoError(t, r.Err, "the log has taken it, whatever becomes of the database")
		}
		ended := 0
		require.Eventually(t, func() bool {
			// Its statements before have run: edges, counters and the offset are written.
			tag, err := conns[1].Exec(t.Context(), `select pg_terminate_backend(pid) from pg_stat_activity
				where datname = current_database() and wait_event_type = 'Lock' and backend_xid is not null and query like '%tally_events%'`)
			require.NoError(t, err)
			ended += int(tag.RowsAffected())
			return ended > 0
		}, time.Minute, 5*time.Millisecond)
		require.NoError(t, lock.Rollback(t.Context()))
	}
	require.NoError(t, settled(t.Context(), []*process{p}))
	for counter, want := range map[likes.Counter]int64{likes.Likes: likers, likes.Views: likers} {
		c, err := tiertest.ReadCounts(t.Context(), p, counter, item)
		require.NoError(t, err)
		require.Equal(t, want, c[0].N, "%v", counter)
	}
	noDrift(t, p, []likes.Item{item})
}

// TestWhatIsAwayCostsNoLike: the cache is frozen or emptied, the log or the databases are
// killed, in the midst of likes. All of them are answered, and counted once.
func TestWhatIsAwayCostsNoLike(t *testing.T) {
	server, cache, broker := containers.SharedPostgres(t), containers.SharedRedisCluster(t), containers.SharedKafka(t)
	f := onServers(t, server, cache, broker)
	f.spools, f.breaks = true, true
	all := []*process{f.start(t, 0), f.start(t, 1), f.start(t, 2)}
	defer func() {
		for _, p := range all {
			leave(t, p)
		}
	}()
	exact := func(t *testing.T, item likes.Item, n int) {
		t.Helper()
		require.NoError(t, settled(t.Context(), all))
		for _, p := range all {
			c, err := tiertest.ReadCounts(t.Context(), p, likes.Likes, item)
			require.NoError(t, err)
			require.EqualValues(t, n, c[0].N)
		}
		noDrift(t, all[0], []likes.Item{item})
	}
	spooled := func() (n int) {
		for _, p := range all {
			n += p.spool.Len()
		}
		return n
	}
	// An append that times out is briefly spooled.
	logged := func() bool { return spooled() == 0 }
	t.Run("the cache frozen", func(t *testing.T) {
		tiertest.Case(t, 27)
		it := likes.Item{Type: 1, ID: 27}
		tiertest.Storm(t, all, it, 5000, func() { cache.Pause(t) })
		require.Eventually(t, logged, time.Minute, 10*time.Millisecond)
		require.NoError(t, retry.Do(t.Context(), func() error {
			return all[1].Counts(t.Context(), likes.Likes, []likes.Item{it}, nil)[0].Err
		}), "slower, and right")
		cache.Unpause(t)
		exact(t, it, 5000)
	})
	t.Run("the cache emptied", func(t *testing.T) {
		tiertest.Case(t, 47)
		it := likes.Item{Type: 1, ID: 47}
		tiertest.Storm(t, all, it, 2000, func() {
			c, ok := all[0].cells.Client().(*driver.ClusterClient)
			require.True(t, ok)
			require.NoError(t, c.ForEachMaster(t.Context(), func(ctx context.Context, n *driver.Client) error { return n.FlushAll(ctx).Err() }))
		})
		exact(t, it, 2000)
	})
	t.Run("the log killed", func(t *testing.T) {
		it := likes.Item{Type: 1, ID: 16}
		tiertest.Storm(t, all, it, 1000, func() { broker.Kill(t) })
		kept := spooled()
		require.Positive(t, kept, "some were kept in a spool")
		broker.Start(t)
		exact(t, it, 1000)
		t.Logf("%d of 1000 likes were accepted while the log was away", kept)
	})
	t.Run("the databases killed", func(t *testing.T) {
		it := likes.Item{Type: 1, ID: 18}
		tiertest.Storm(t, all, it, 1000, func() { server.Kill(t) })
		require.Eventually(t, logged, time.Minute, 10*time.Millisecond, "the log has them")
		server.Start(t)
		exact(t, it, 1000)
	})
}
