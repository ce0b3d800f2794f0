package tier4_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sharding/multidb"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/configtest"
	"likectl/tiers"
)

func TestMain(m *testing.M) {
	containers.Main(m,
		// pgx closes a broken connection in the background, for up to 15 s.
		goleak.IgnoreAnyFunction("github.com/jackc/pgx/v5/pgconn.(*PgConn).asyncClose.func1"))
}

// patience is how long a state that must come may take.
const patience = time.Minute

// newConfig prepares two databases, a keyspace, and the names of a topic and of keys, on servers
// that the tests share. Timeouts are long, for a busy machine.
func newConfig(tb testing.TB) config.Config { return configWith(tb, 2) }

func configWith(tb testing.TB, databases int) config.Config {
	tb.Helper()
	cfg, name := config.Default(), tiertest.NameOf(tb)
	cfg.Tier, cfg.Data = 4, tb.TempDir()
	for range databases {
		dsn := containers.SharedPostgres(tb).MigratedDatabase(tb, "likectl_schema", postgres.SchemaUp)
		cfg.Postgres.Clusters = append(cfg.Postgres.Clusters, config.Database{DSN: config.Secret(dsn)})
	}
	k := &cfg.Kafka
	k.Addrs, k.Topic, k.DeadLetterTopic = []string{containers.SharedKafka(tb).Addr()}, "likes-"+name, "dead-"+name
	k.Partitions, k.Stripes, k.Timeout = 8, 4, 30*time.Second
	cfg.Redis.Addrs, cfg.Redis.Timeout = containers.SharedRedisCluster(tb).Addrs(), 2*time.Second
	cfg.Cassandra.Addrs, cfg.Cassandra.Keyspace = []string{containers.SharedCassandra(tb).Addr()}, "likes_"+name
	cfg.Cassandra.Replication, cfg.Cassandra.Timeout = 1, 20*time.Second
	cfg.Write.Timeout, cfg.Aggregate.Life, cfg.Near.Fresh = 40*time.Second, time.Second, 50*time.Millisecond
	cfg.Filter.MinKeys = 1000 // so that it is rebuilt under the tests
	c, err := cfg.CassandraStore()
	require.NoError(tb, err)
	_, err = cassandra.SchemaUp(tb.Context(), c)
	require.NoError(tb, err)
	return cfg
}

// process is an instance with all roles, and what it has opened.
type process struct {
	*tiers.Tier
	stores     tiers.Stores
	opened     lifecycle.Stack
	heartbeats tiertest.Heartbeats
}

var quiet = slog.New(slog.DiscardHandler)

// openStores opens what newConfig has prepared.
func (p *process) openStores(tb testing.TB, cfg config.Config) {
	tb.Helper()
	ctx, s := context.WithoutCancel(tb.Context()), &p.stores
	closing := func(closeIt func() error, err error) {
		tb.Helper()
		require.NoError(tb, err)
		p.opened.Push("store", func(context.Context) error { return closeIt() })
	}
	var all []multidb.Member
	for _, dsn := range cfg.Postgres.DSNs() {
		db, err := postgres.Open(ctx, postgres.Config{DSN: dsn.Reveal(), MaxConns: 8, Writers: 3, StatementTimeout: patience, Cached: true})
		closing(db.Close, err)
		s.Databases, all = append(s.Databases, db), append(all, db)
	}
	var err error
	s.Slots, err = cfg.Postgres.Slots()
	require.NoError(tb, err)
	s.All, err = multidb.New(s.Slots, all)
	require.NoError(tb, err)
	r := configtest.Redis(cfg.Redis.Addrs...)
	r.Prefix, r.Timeout = cfg.Cassandra.Keyspace+":", cfg.Redis.Timeout
	s.Cache, err = redis.Open(ctx, r)
	closing(s.Cache.Close, err)
	for topic, log := range map[string]*tiers.Log{cfg.Kafka.Topic: &s.Log, cfg.Kafka.DeadLetterTopic: &s.Dead} {
		k := configtest.Kafka(topic, cfg.Kafka.Addrs...)
		k.Partitions, k.Replication, k.MinISR, k.Timeout = cfg.Kafka.Partitions, 1, 1, cfg.Kafka.Timeout
		late, err := kafka.OpenLate(ctx, k, quiet)
		closing(func() error { return late.Close(ctx) }, err)
		*log = late
	}
	c, err := cfg.CassandraStore()
	require.NoError(tb, err)
	edges, err := cassandra.Open(ctx, c)
	closing(edges.Close, err)
	s.Engine, s.Ends, s.Registers, s.RegistersFound = tiers.Postgres, s.Log.Bounds, edges, true
}

// start opens a process, until close or the end of the test.
func start(tb testing.TB, cfg config.Config, o tiers.Options, wrap ...func(*tiers.Stores)) *process {
	tb.Helper()
	p, ctx := &process{}, context.WithoutCancel(tb.Context())
	tb.Cleanup(func() { require.NoError(tb, p.close(ctx)) })
	p.openStores(tb, cfg)
	for _, w := range wrap {
		w(&p.stores)
	}
	var err error
	o.Log = quiet
	o.Hooks.Instance.Watched = p.heartbeats.Watched
	p.Tier, err = tiers.Open(ctx, cfg, p.stores, o)
	require.NoError(tb, err)
	p.opened.Push("tier", p.Close)
	p.opened.Go(ctx, "probes", p.probeOpenBreakers)
	return p
}

// probeOpenBreakers probes the backends that a busy machine has made look down, since only a probe closes
// a circuit breaker. It leaves the others alone, because their probes could time out too.
func (p *process) probeOpenBreakers(ctx context.Context) {
	for retry.Sleep(ctx, 100*time.Millisecond) == nil {
		down := slices.DeleteFunc(slices.Clone(p.Backends), (*breaker.Backend).Up)
		if l, err := breaker.StartMonitor(ctx, breaker.MonitorConfig{Settle: breaker.Settle, Log: quiet}, down...); err == nil {
			_ = l.Close(ctx) // Start has probed once
		}
	}
}

func (p *process) close(ctx context.Context) error { return p.opened.Close(ctx, quiet) }

// until asks again and again, until there is no error or the context ends.
func until(ctx context.Context, ask func() error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, 80*time.Millisecond) { // asking slows the servers down
		if err := ask(); err == nil || retry.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// settled waits until all that was acknowledged is counted, in Cassandra and in the cache, every
// instance trusts the cache, and no in-process cache has an older value that is still fresh.
func settled(ctx context.Context, all ...*process) error {
	err := until(ctx, func() error { return tiertest.Applied(ctx, all[0].Tier, &all[0].stores) })
	applied := time.Now()
	for _, p := range all {
		if err == nil {
			err = until(ctx, func() error { return p.heartbeats.Cover(applied) })
		}
	}
	if err == nil {
		err = until(ctx, func() error { _, err := all[0].Flush(ctx); return err })
	}
	return errors.Join(err, retry.Sleep(ctx, 50*time.Millisecond))
}

func dsnOf(cfg config.Config, item likes.Item) string {
	slots, _ := cfg.Postgres.Slots() // they are even
	return cfg.Postgres.DSNs()[slots.Database(item)].Reveal()
}

// execute runs a statement on the database of an item, as an operator would by hand.
func execute(ctx context.Context, cfg config.Config, item likes.Item, sql string, args ...any) error {
	conn, err := pgx.Connect(ctx, dsnOf(cfg, item))
	if err != nil {
		return err
	}
	tag, err := conn.Exec(ctx, sql, args...)
	if err == nil && tag.RowsAffected() == 0 {
		err = fmt.Errorf("no row of %v", item)
	}
	return errors.Join(err, conn.Close(ctx))
}

// drift adds n to a stored counter.
func drift(ctx context.Context, cfg config.Config, k store.Key, n int64) error {
	return tiertest.DriftSplit(ctx, dsnOf(cfg, k.Item), k, n)
}

// harness gives the suites processes of tier 4.
func harness(change func(*config.Config)) tiertest.Harness {
	return tiertest.Harness{Open: func(tb testing.TB, instances int) *tiertest.Cluster {
		cfg := newConfig(tb)
		change(&cfg)
		c, all := &tiertest.Cluster{Stripes: cfg.Kafka.Stripes}, make([]*process, instances)
		for n := range all {
			all[n] = start(tb, cfg, tiers.Options{Serve: true})
			c.Services, c.Auditor = append(c.Services, all[n].Service), all[n].Auditor
		}
		c.Settle = func(ctx context.Context) error { return settled(ctx, all...) }
		c.Drift = func(ctx context.Context, k store.Key, n int64) error { return drift(ctx, cfg, k, n) }
		c.Restart = func(ctx context.Context, n int) (likes.Service, error) {
			if err := all[n].close(ctx); err != nil {
				return nil, err
			}
			all[n] = start(tb, cfg, tiers.Options{Serve: true})
			c.Auditor = all[n].Auditor
			return all[n].Service, nil
		}
		require.NoError(tb, c.Settle(tb.Context()))
		return c
	}}
}
