package tier2_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/clock"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/redis"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/configtest"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers"
	"likectl/tiers/tier2"
)

func TestMain(m *testing.M) {
	containers.Main(m,
		// pgx closes a broken connection in the background, for up to 15 s.
		goleak.IgnoreAnyFunction("github.com/jackc/pgx/v5/pgconn.(*PgConn).asyncClose.func1"))
}

// The suites, over a real Redis Cluster and a real Postgres.

func TestConformance(t *testing.T) { tiertest.Run(t, onTier2(fleet{spools: true})) }
func TestMetamorphic(t *testing.T) { tiertest.Metamorphic(t, onTier2(fleet{})) }
func TestConcurrent(t *testing.T)  { tiertest.Concurrent(t, onTier2(fleet{})) }

func TestConformanceUnderFaults(t *testing.T) {
	tiertest.RunFaults(t, onTier2(fleet{spools: true, breaks: true}))
}

// localFresh is short, or the suites, which settle after every other step, would wait
// for a second each time.
const nearFresh = 50 * time.Millisecond

// limits are small where that makes a fault show earlier.
var limits = tier2.Config{
	Writes: writepath.Config{
		Issue:  batch.Config{Lanes: 2, MaxBatch: 64, MaxQueue: 4096, FlushTimeout: 6 * time.Second},
		Replay: batch.Config{Lanes: 1, MaxBatch: 256, MaxQueue: 4096, FlushTimeout: 4 * time.Second},
		Tally:  batch.Config{Lanes: 2, MaxBatch: 64, MaxQueue: 4096, FlushTimeout: 6 * time.Second},

		Retention: 24 * time.Hour, Spread: true,
	},
	LocalCounters: 10_000, LocalBytes: 8 << 20,
}

// process is one instance with what it opened.
type process struct {
	*tier2.Service
	dsn   string
	db    *postgres.Store
	cells *redis.Store
	spool *spool.Spool
	stop  context.CancelFunc
	done  chan struct{}
}

// fleet opens processes over one database and one cache.
type fleet struct {
	dsn    string
	addrs  []string
	prefix string
	dir    string
	spools bool
	breaks bool // backends are taken away
	hooks  tier2.Hooks
}

// within is the backend timeout. It is long in tests without outages, to allow for a busy machine.
func (f fleet) within(d time.Duration) time.Duration {
	if f.breaks {
		return d
	}
	return 10 * d
}

func (f fleet) start(tb testing.TB, n int) *process {
	tb.Helper()
	p := &process{dsn: f.dsn, done: make(chan struct{})}
	ctx := context.WithoutCancel(tb.Context())
	var err error
	p.db, err = postgres.Open(ctx, postgres.Config{DSN: f.dsn, MaxConns: 8, Writers: 5, StatementTimeout: f.within(2 * time.Second), Cached: true})
	require.NoError(tb, err)
	cfg := configtest.Redis(f.addrs...)
	cfg.Prefix, cfg.Timeout = f.prefix, f.within(200*time.Millisecond) // the machine of a test has other things to do
	p.cells, err = redis.Open(ctx, cfg)
	require.NoError(tb, err)
	d := tier2.Deps{
		Primary: p.db, Cache: p.cells, SetSource: p.db, SetCache: p.cells, Clock: clock.New(uint16(n)),
		PrimaryBreaker: &simtest.Breaker{Limit: f.within(3 * time.Second)}, CacheBreaker: &simtest.Breaker{Limit: f.within(time.Second)},
	}
	if f.spools {
		p.spool, err = spool.Open(ctx, filepath.Join(f.dir, fmt.Sprint(n), "spool.db"),
			spool.Config{MaxEntries: 100_000, MaxBytes: 1 << 26, Log: slog.New(slog.DiscardHandler)})
		require.NoError(tb, err)
		d.Spool = p.spool
	}
	ctx, p.stop = context.WithCancel(ctx)
	go func() {
		defer close(p.done)
		d.Clock.Follow(ctx, p.db.Now, time.Second, func(error) {})
	}()
	own := limits
	for _, b := range []*batch.Config{&own.Writes.Issue, &own.Writes.Replay, &own.Writes.Tally} {
		b.FlushTimeout = f.within(b.FlushTimeout)
	}
	p.Service, err = tier2.StartTimed(d, tiers.Tier2(), own, f.hooks, tier2.Timing{LocalFresh: nearFresh, ReadTimeout: f.within(2 * time.Second)})
	require.NoError(tb, err)
	return p
}

// close ends the process as a deployment would.
func (p *process) close(ctx context.Context) error {
	p.stop()
	<-p.done
	errs := []error{p.Close(ctx)}
	if p.spool != nil {
		errs = append(errs, p.spool.Close(ctx))
	}
	return errors.Join(append(errs, p.cells.Close(), p.db.Close())...)
}

// onTier2 opens instances over servers that all tests share, or, to break them, over
// servers of its own.
func onTier2(kind fleet) tiertest.Harness {
	return tiertest.Harness{Open: func(tb testing.TB, instances int) *tiertest.Cluster {
		server, cache := containers.SharedPostgres(tb), containers.SharedRedisCluster(tb)
		f := fleet{
			dsn: server.MigratedDatabase(tb, "likectl_schema", postgres.SchemaUp), addrs: cache.Addrs(),
			prefix: tiertest.NameOf(tb) + ":", dir: tb.TempDir(), spools: kind.spools, breaks: kind.breaks,
		}
		c := &tiertest.Cluster{}
		all := make([]*process, instances)
		for n := range all {
			all[n] = f.start(tb, n)
			c.Services, c.Auditor = append(c.Services, all[n]), all[n].db
		}
		tb.Cleanup(func() {
			for _, p := range all {
				require.NoError(tb, p.close(context.Background()))
			}
		})
		c.Settle = func(ctx context.Context) error { return settle(ctx, all) }
		c.Restart = func(ctx context.Context, n int) (likes.Service, error) {
			if err := all[n].close(ctx); err != nil {
				return nil, err
			}
			all[n] = f.start(tb, n)
			c.Auditor = all[n].db
			return all[n], nil
		}
		c.Drift = func(ctx context.Context, k store.Key, n int64) error { return tiertest.Drift(ctx, f.dsn, k, n) }
		if f.breaks {
			c.Faults = faultsOf(tb, server, cache)
		}
		return c
	}}
}

// settle waits until nothing is spooled or dirty, every instance reads the cache, and the in-process caches have
// expired. That takes two more passes, since an instance polls the changed counts between passes.
func settle(ctx context.Context, all []*process) error {
	for n, p := range slices.Repeat(all, 3) {
		for began := time.Now(); ; {
			waited := time.Since(began)
			lag, err := p.Lag(ctx)
			if err == nil && lag.Dirty == 0 && lag.Spooled == 0 && !lag.Blind && (n < len(all) || lag.Pass < waited) {
				break
			}
			if ended := retry.Sleep(ctx, 5*time.Millisecond); ended != nil {
				return fmt.Errorf("lag %+v: %w", lag, errors.Join(err, ended))
			}
		}
	}
	return retry.Sleep(ctx, nearFresh)
}

func faultsOf(tb testing.TB, server *containers.Postgres, cache *containers.RedisCluster) []tiertest.Fault {
	return []tiertest.Fault{
		tiertest.FaultOf(tb, "Redis paused", cache.Pause, cache.Unpause),
		tiertest.FaultOf(tb, "Postgres paused", server.Pause, server.Unpause),
		tiertest.FaultOf(tb, "Postgres killed", server.Kill, server.Start),
		tiertest.FaultOf(tb, "both paused",
			func(tb testing.TB) { cache.Pause(tb); server.Pause(tb) },
			func(tb testing.TB) { cache.Unpause(tb); server.Unpause(tb) }),
	}
}

// open starts a fleet that a test uses alone.
func open(t *testing.T, instances int, server *containers.Postgres, cache *containers.RedisCluster) []*process {
	t.Helper()
	return fleet{}.open(t, instances, server, cache)
}

func (f fleet) open(t *testing.T, instances int, server *containers.Postgres, cache *containers.RedisCluster) []*process {
	t.Helper()
	f.dsn, f.addrs = server.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp), cache.Addrs()
	f.prefix, f.dir, f.spools = tiertest.NameOf(t)+":", t.TempDir(), true
	all := make([]*process, instances)
	for n := range all {
		all[n] = f.start(t, n)
		t.Cleanup(func() { require.NoError(t, all[n].close(context.Background())) })
	}
	require.NoError(t, settle(t.Context(), all))
	return all
}

// exact requires that every instance shows n likes, and that the edges are as many.
func exact(t *testing.T, all []*process, item likes.Item, n int) {
	t.Helper()
	require.NoError(t, settle(t.Context(), all))
	for _, p := range all {
		c, err := tiertest.ReadCounts(t.Context(), p, likes.Likes, item)
		require.NoError(t, err)
		require.EqualValues(t, n, c[0].N)
	}
	a, err := all[0].db.AuditItem(t.Context(), []store.Key{{Counter: likes.Likes, Item: item}})
	require.NoError(t, err)
	require.Empty(t, a.Drifts)
}

// TestALikeThatBeginsAnewLeavesTheOthersAsTheyAre: the primary tells it from the others of
// its batch by its clock.
func TestALikeThatBeginsAnewLeavesTheOthersAsTheyAre(t *testing.T) {
	s := open(t, 1, containers.SharedPostgres(t), containers.SharedRedisCluster(t))[0]
	it, began := likes.Item{Type: 1, ID: 28}, time.Date(2024, 5, 6, 7, 8, 9, 0, time.UTC)
	edge := func(user likes.UserID) likes.Edge { return likes.Edge{Counter: likes.Likes, Item: it, User: user} }
	apply := func(ms ...likes.Mutation) {
		for _, r := range s.Apply(t.Context(), ms) {
			require.NoError(t, r.Err)
		}
	}
	apply(likes.Mutation{Op: likes.Set, Edge: edge(1), LikedAt: began}, likes.Mutation{Op: likes.Set, Edge: edge(2), LikedAt: began})
	apply(likes.Mutation{Op: likes.Set, Edge: edge(1)}, likes.Mutation{Op: likes.Clear, Edge: edge(2)}, likes.Mutation{Op: likes.Set, Edge: edge(2)})
	page, _, err := s.Likers(t.Context(), likes.Likes, it, "", 10)
	require.NoError(t, err)
	require.Len(t, page, 2)
	require.Equal(t, began, page[0].LikedAt.UTC())
	require.True(t, page[1].LikedAt.After(began))
}

// Redis is frozen, or emptied, in the midst of 1,000 likes.
func TestRedisFails_CountsStayExact(t *testing.T) {
	server, cache := containers.SharedPostgres(t), containers.SharedRedisCluster(t)
	all := fleet{breaks: true}.open(t, 3, server, cache)
	t.Run("frozen", func(t *testing.T) {
		tiertest.Case(t, 27)
		it := likes.Item{Type: 1, ID: 27}
		tiertest.Storm(t, all, it, 1000, func() { cache.Pause(t) })
		require.NoError(t, retry.Do(t.Context(), func() error {
			return all[1].Counts(t.Context(), likes.Likes, []likes.Item{it}, nil)[0].Err
		}), "slower, and right")
		cache.Unpause(t)
		exact(t, all, it, 1000)
	})
	t.Run("emptied", func(t *testing.T) {
		tiertest.Case(t, 47)
		it := likes.Item{Type: 1, ID: 47}
		tiertest.Storm(t, all, it, 1000, func() { flush(t, all[0].cells) })
		exact(t, all, it, 1000)
	})
}

func flush(t *testing.T, cells *redis.Store) {
	t.Helper()
	c, ok := cells.Client().(*driver.ClusterClient)
	require.True(t, ok)
	require.NoError(t, c.ForEachMaster(t.Context(), func(ctx context.Context, n *driver.Client) error { return n.FlushAll(ctx).Err() }))
}

// Postgres dies in the midst of likes: they are accepted, and counted when it is back.
func TestPostgresFails_WhatWasAcceptedIsCounted(t *testing.T) {
	server, cache := containers.SharedPostgres(t), containers.SharedRedisCluster(t)
	all := fleet{breaks: true}.open(t, 2, server, cache)
	it := likes.Item{Type: 1, ID: 1}
	tiertest.Storm(t, all, it, 1000, func() { server.Kill(t) })
	kept := 0
	for _, p := range all {
		kept += p.spool.Len()
	}
	require.Positive(t, kept, "the database is away: some were kept in a spool")
	require.Eventually(t, func() bool { // once the cache is believed no more
		return all[0].Counts(t.Context(), likes.Likes, []likes.Item{it}, nil)[0].Source == likes.FromStale
	}, time.Minute, 10*time.Millisecond)
	server.Start(t)
	exact(t, all, it, 1000)
	t.Logf("%d of 1000 likes were accepted while the database was away", kept)
}

// A data error fails only its own operation, and does not count as an outage. The rest of the batch is applied,
// whether live or replayed from the spool.
func TestPostgresRefusesData_OneOperationIsInvalidAndNothingIsSpooled(t *testing.T) {
	p := open(t, 1, containers.SharedPostgres(t), containers.SharedRedisCluster(t))[0]
	conn, err := pgx.Connect(t.Context(), p.dsn)
	require.NoError(t, err)
	_, err = conn.Exec(t.Context(), "alter table edges add constraint test check (user_id <> 7)")
	require.NoError(t, err)
	require.NoError(t, conn.Close(t.Context()))
	var ms []likes.Mutation
	for u := range likes.UserID(20) {
		ms = append(ms, likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: u + 1}})
	}
	for range 4 { // more often than it takes to find the database away
		for i, r := range p.Apply(t.Context(), ms) {
			if ms[i].Edge.User == 7 {
				require.ErrorIs(t, r.Err, likes.ErrInvalid)
				continue
			}
			require.NoError(t, r.Err)
			require.NotEqual(t, likes.Accepted, r.Outcome)
			require.LessOrEqual(t, r.Count.N, int64(19))
		}
	}
	require.Zero(t, p.spool.Len())
	for i := range ms {
		ms[i].Op, ms[i].Fixed = likes.Clear, likes.ClockAt(time.Now().Add(time.Second), 4)
	}
	require.NoError(t, p.spool.Append(t.Context(), ms))
	exact(t, []*process{p}, ms[0].Edge.Item, 0)
	require.Equal(t, 1, p.spool.Aside(), "only what can never be applied is moved aside")
}

// The same of views and shares, of which each is an event.
func TestPostgresRefusesData_OneEventIsInvalidAndItsNeighboursCount(t *testing.T) {
	p := open(t, 1, containers.SharedPostgres(t), containers.SharedRedisCluster(t))[0]
	conn, err := pgx.Connect(t.Context(), p.dsn)
	require.NoError(t, err)
	_, err = conn.Exec(t.Context(), "alter table tally_events add constraint test check (item_id <> 7)")
	require.NoError(t, err)
	require.NoError(t, conn.Close(t.Context()))
	const items = 20
	views := func(round byte) (ms []likes.Mutation) {
		for id := range likes.ItemID(items) {
			e := likes.Edge{Counter: likes.Views, Item: likes.Item{Type: 1, ID: id + 1}}
			ms = append(ms, likes.Mutation{Op: likes.Add, Edge: e, Event: likes.EventID{round, byte(id + 1)}})
		}
		return ms
	}
	rounds := int64(4) // more often than it takes to find the database away
	for round := range rounds {
		ms := views(byte(round))
		for i, r := range p.Apply(t.Context(), ms) {
			if ms[i].Edge.Item.ID == 7 {
				require.ErrorIs(t, r.Err, likes.ErrInvalid)
				continue
			}
			require.NoError(t, r.Err)
			require.Equal(t, likes.Changed, r.Outcome)
			require.Equal(t, round+1, r.Count.N)
		}
	}
	require.Zero(t, p.spool.Len())
	require.NoError(t, p.spool.Append(t.Context(), views(byte(rounds))))
	require.NoError(t, settle(t.Context(), []*process{p}))
	require.Equal(t, 1, p.spool.Aside(), "only what can never be applied is moved aside")
	for _, m := range views(0) {
		want := rounds + 1
		if m.Edge.Item.ID == 7 {
			want = 0
		}
		c := p.Counts(t.Context(), likes.Views, []likes.Item{m.Edge.Item}, nil)[0]
		require.NoError(t, c.Err)
		require.Equal(t, want, c.N, "%v", m.Edge.Item)
	}
}

// Case 43: single and batch reads in alternation, on all instances, while likes run through
// two of them.
func TestReads_AreNeverOlderThanTheContractSays(t *testing.T) {
	all := open(t, 3, containers.SharedPostgres(t), containers.SharedRedisCluster(t))
	tiertest.Case(t, 43)
	it, other := likes.Item{Type: 1, ID: 43}, likes.Item{Type: 1, ID: 44}
	staleness := all[0].Contract().CountStaleness
	type commit struct {
		at time.Time
		n  int64
	}
	var mu sync.Mutex
	var commits []commit
	var judged atomic.Int64
	stop, errs := make(chan struct{}), make(chan error, 3)
	for _, p := range all {
		go func() {
			for n := 0; ; n++ {
				select {
				case <-stop:
					errs <- nil
					return
				case <-time.After(10 * time.Millisecond):
				}
				asked, began := []likes.Item{it, other}[:1+n%2], time.Now()
				c := p.Counts(t.Context(), likes.Likes, asked, nil)[0]
				if errors.Is(c.Err, likes.ErrUnavailable) || c.Source == likes.FromStale {
					continue // the database timed out on a busy machine, and the result says so
				}
				mu.Lock()
				least := int64(0)
				for _, k := range commits {
					if began.Sub(k.at) > staleness {
						least = k.n
					}
				}
				mu.Unlock()
				if least > 0 {
					judged.Add(1)
				}
				if c.Err != nil || c.N < least {
					errs <- fmt.Errorf("read %d (%w), when %d were older than %v", c.N, c.Err, least, staleness)
					return
				}
			}
		}()
	}
	// Only reads that begin later than the bound after a commit can be too old.
	u := 0
	for ; judged.Load() < 300 && len(errs) == 0; u++ {
		require.NoError(t, retry.Sleep(t.Context(), 20*time.Millisecond))
		require.Less(t, u, 3000, "reads are never fresh")
		e := likes.Edge{Counter: likes.Likes, Item: it, User: likes.UserID(u + 1)}
		r := all[u%2].Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: e}})[0]
		require.NoError(t, r.Err)
		mu.Lock()
		commits = append(commits, commit{time.Now(), r.Count.N})
		mu.Unlock()
	}
	close(stop)
	for range all {
		require.NoError(t, <-errs)
	}
	exact(t, all, it, u)
}
