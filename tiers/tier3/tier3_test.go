package tier3_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/clock"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/configtest"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers"
	"likectl/tiers/tier3"
)

func TestMain(m *testing.M) {
	containers.Main(m,
		// pgx closes a broken connection in the background, for up to 15 s.
		goleak.IgnoreAnyFunction("github.com/jackc/pgx/v5/pgconn.(*PgConn).asyncClose.func1"))
}

// The suites, over a real Kafka, a real Redis Cluster and two real databases.

func TestConformance(t *testing.T) { tiertest.Run(t, onTier3(servers{spools: true})) }
func TestMetamorphic(t *testing.T) { tiertest.Metamorphic(t, onTier3(servers{})) }
func TestConcurrent(t *testing.T)  { tiertest.Concurrent(t, onTier3(servers{})) }

func TestConformanceUnderFaults(t *testing.T) {
	tiertest.RunFaults(t, onTier3(servers{spools: true, breaks: true}))
}

const (
	databases = 2
	topicName = "likes"
	// shortly is the in-process cache TTL and the heartbeat polling interval. It is short because the suites wait for
	// both after every other step.
	shortly = 50 * time.Millisecond
)

// process is an instance and an aggregator with what they opened.
type process struct {
	*tier3.Service
	polls      atomic.Int64 // finished polls of the heartbeats and the changed counts
	aggregator *tier3.Aggregator
	dbs        []*postgres.Store
	all        *multidb.Store
	cells      *redis.Store
	log, dead  *kafka.Log
	spool      *spool.Spool
	clock      *clock.Clock
	stop       context.CancelFunc
	done       chan struct{}
}

// servers holds the backends that a test's processes share.
type servers struct {
	dsns          []string
	redis         []string
	kafka         string
	topic, prefix string
	dir           string
	spools        bool
	breaks        bool // backends are taken away
	follow        bool // slots move
	// maps overrides the instance's sources for the slot map.
	maps func(store.SlotMaps) store.SlotMaps
}

// within is the backend timeout. It is long in tests without outages, to allow for a busy machine.
func (f servers) within(d time.Duration) time.Duration {
	if f.breaks {
		return d
	}
	return 10 * d
}

func (f servers) start(tb testing.TB, n int) *process {
	tb.Helper()
	ctx := context.WithoutCancel(tb.Context())
	p := &process{done: make(chan struct{}), clock: clock.New(uint16(n))} //nolint:gosec // a few
	even, err := shard.Even(databases)
	require.NoError(tb, err)
	b := tier3.Backends{
		Slots: even, Topic: f.topic, Clock: p.clock,
		CacheBreaker: &simtest.Breaker{Limit: f.within(time.Second)}, LogBreaker: &simtest.Breaker{Limit: f.within(3 * time.Second)},
	}
	var all []multidb.Member
	var maps []store.SlotMaps
	for _, dsn := range f.dsns {
		db, err := postgres.Open(ctx, postgres.Config{DSN: dsn, MaxConns: 8, Writers: 5, StatementTimeout: f.within(2 * time.Second), Cached: true})
		require.NoError(tb, err)
		p.dbs, all, maps = append(p.dbs, db), append(all, db), append(maps, db)
		b.Databases = append(b.Databases, tier3.Database{Store: db, Sets: db, Breaker: &simtest.Breaker{Limit: f.within(3 * time.Second)}})
	}
	follower := slots.Static(even)
	if f.follow {
		for i := range maps {
			if b.Databases[i].Slots = maps[i]; f.maps != nil {
				maps[i] = f.maps(maps[i])
			}
		}
		follower = slots.New(maps, store.SlotMap{Home: even})
		require.NoError(tb, follower.Begin(ctx))
		b.Follow = follower
	}
	p.all, err = multidb.Following(follower, all)
	require.NoError(tb, err)
	cfg := configtest.Redis(f.redis...)
	cfg.Prefix, cfg.Timeout = f.prefix, f.within(200*time.Millisecond) // the machine of a test has other things to do
	p.cells, err = redis.Open(ctx, cfg)
	require.NoError(tb, err)
	b.Cache, b.Recents, b.Heartbeats, b.SetCache = p.cells, p.cells.Recents(), p.cells, p.cells
	for topic, l := range map[string]**kafka.Log{f.topic: &p.log, f.topic + "-dead": &p.dead} {
		cfg := configtest.Kafka(topic, f.kafka)
		cfg.Partitions, cfg.Replication, cfg.MinISR = partitions, 1, 1
		*l, err = kafka.Open(ctx, cfg)
		require.NoError(tb, err)
	}
	b.Log = p.log
	own := tier3.Own{}
	if f.spools {
		p.spool, err = spool.Open(ctx, filepath.Join(f.dir, fmt.Sprint(n), "spool.db"),
			spool.Config{MaxEntries: 100_000, MaxBytes: 1 << 26, Log: slog.New(slog.DiscardHandler)})
		require.NoError(tb, err)
		own.Spool = p.spool
	}
	ctx, p.stop = context.WithCancel(ctx)
	go func() {
		defer close(p.done)
		var following sync.WaitGroup
		following.Go(func() { follower.Run(ctx, func(int, error) {}) })
		defer following.Wait()
		p.clock.Follow(ctx, p.dbs[0].Now, time.Second, func(error) {})
	}()
	p.Service, err = tier3.StartTimed(b, own, tiers.Tier3(), tier3.Config{
		Read:          batch.Config{Lanes: 2, MaxBatch: 64, MaxQueue: 4096, FlushTimeout: f.within(4 * time.Second)},
		Append:        batch.Config{Lanes: 2, MaxBatch: 64, MaxQueue: 4096, FlushTimeout: f.within(4 * time.Second)},
		LocalCounters: 10_000, LocalBytes: 8 << 20,
	}, tier3.Hooks{Watched: func(time.Duration, error) { p.polls.Add(1) }}, tier3.Timing{
		LocalFresh: shortly, WatchEvery: shortly, ReadTimeout: f.within(2 * time.Second), WaitMost: f.within(2 * time.Second),
		Learn: f.within(time.Second),
	})
	require.NoError(tb, err)
	p.aggregator, err = tier3.StartAggregator(b, p.dead, tier3.AggregatorConfig{
		Member: fmt.Sprintf("%d-%p", n, p), LeaseTTL: time.Second, Lanes: 2, MaxEvents: 256, Remembered: time.Hour,
	}, tier3.AggregatorHooks{})
	require.NoError(tb, err)
	require.Eventually(tb, func() bool { _, ok := p.clock.Bound(); return ok }, time.Minute, time.Millisecond)
	return p
}

// close ends the process as a deployment would.
func (p *process) close(ctx context.Context) error {
	p.stop()
	<-p.done
	errs := []error{p.Close(ctx), p.aggregator.Close(ctx)}
	if p.spool != nil {
		errs = append(errs, p.spool.Close(ctx))
	}
	errs = append(errs, p.cells.Close(), p.log.Close(), p.dead.Close())
	for _, db := range p.dbs {
		errs = append(errs, db.Close())
	}
	return errors.Join(errs...)
}

// onServers returns empty databases, topics and keys of this test's own.
func onServers(tb testing.TB, server *containers.Postgres, cache *containers.RedisCluster, broker *containers.Kafka) servers {
	tb.Helper()
	name := tiertest.NameOf(tb)
	f := servers{redis: cache.Addrs(), kafka: broker.Addr(), topic: topicName + "-" + name, prefix: name + ":", dir: tb.TempDir()}
	for range databases {
		f.dsns = append(f.dsns, server.MigratedDatabase(tb, "likectl_schema", postgres.SchemaUp))
	}
	return f
}

// onTier3 opens processes over servers that all tests share, and that are broken in some.
func onTier3(kind servers) tiertest.Harness {
	return tiertest.Harness{Open: func(tb testing.TB, instances int) *tiertest.Cluster {
		server, cache, broker := containers.SharedPostgres(tb), containers.SharedRedisCluster(tb), containers.SharedKafka(tb)
		f := onServers(tb, server, cache, broker)
		f.spools, f.breaks = kind.spools, kind.breaks
		c, all := &tiertest.Cluster{}, make([]*process, instances)
		for n := range all {
			all[n] = f.start(tb, n)
			c.Services, c.Auditor = append(c.Services, all[n]), all[n].all
		}
		tb.Cleanup(func() {
			for _, p := range all {
				require.NoError(tb, p.close(context.Background()))
			}
		})
		c.Settle = func(ctx context.Context) error { return settled(ctx, all) }
		c.Restart = func(ctx context.Context, n int) (likes.Service, error) {
			if err := all[n].close(ctx); err != nil {
				return nil, err
			}
			all[n] = f.start(tb, n)
			c.Auditor = all[n].all
			return all[n], nil
		}
		c.Drift = func(ctx context.Context, k store.Key, n int64) error {
			slots, err := shard.Even(databases)
			if err != nil {
				return err
			}
			return tiertest.Drift(ctx, f.dsns[slots.Database(k.Item)], k, n)
		}
		if f.breaks {
			c.Faults = []tiertest.Fault{
				tiertest.FaultOf(tb, "Redis paused", cache.Pause, cache.Unpause),
				tiertest.FaultOf(tb, "Postgres paused", server.Pause, server.Unpause),
				tiertest.FaultOf(tb, "Kafka paused", broker.Pause, broker.Unpause),
			}
		}
		return c
	}}
}

// settled waits until the databases and Redis are current, every instance trusts the cache, and the in-process caches
// have expired.
func settled(ctx context.Context, all []*process) error {
	wait := func(what string, p *process, ok func(tier3.Lag) bool) error {
		for {
			lag, err := p.Lag(ctx)
			if err == nil && ok(lag) {
				return nil
			}
			if ended := retry.Sleep(ctx, shortly); ended != nil {
				return fmt.Errorf("%s: lag %+v: %w", what, lag, errors.Join(err, ended))
			}
		}
	}
	for _, p := range all {
		if err := wait("spool", p, func(l tier3.Lag) bool { return l.Spooled == 0 }); err != nil {
			return err
		}
	}
	for _, p := range all {
		if err := wait("log", p, func(l tier3.Lag) bool { return l.Records == 0 && l.Dirty == 0 }); err != nil {
			return err
		}
	}
	applied := all[0].clock.Time()
	for _, p := range all {
		if err := wait("cache", p, func(l tier3.Lag) bool { return !l.Blind && l.Told.After(applied) }); err != nil {
			return err
		}
		polls := p.polls.Load()
		if err := wait("changed counts", p, func(tier3.Lag) bool { return p.polls.Load() > polls }); err != nil {
			return err
		}
	}
	return retry.Sleep(ctx, shortly)
}
