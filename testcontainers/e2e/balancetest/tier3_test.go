package balancetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/base/retry"
	"likectl/pkg/client"
	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
	containers "likectl/testcontainers"
	"likectl/testcontainers/e2e/balancetest"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
)

// These tests inject faults into three tier 3 instances and three aggregators behind the load balancer, on a real
// Kafka, a Redis Cluster and two Postgres servers.

const partitions3 = 8

// servers3 are the log and the database servers of a fleet.
type servers3 struct {
	kafka    *containers.Kafka
	postgres [2]*containers.Postgres
}

// shared3 returns servers that are shared with other tests, so they must not be broken.
func shared3(tb testing.TB) servers3 {
	tb.Helper()
	return servers3{containers.SharedKafka(tb), [2]*containers.Postgres{containers.SharedPostgres(tb), containers.SecondPostgres(tb)}}
}

// world3 holds the configuration of tier 3 processes.
type world3 struct {
	servers3
	likectl fleet.Program
	args    []string
	first   string // the data folder whose secret all have
	cluster *containers.RedisCluster
	topic   string
	dsns    []string
	pools   []*pgxpool.Pool
	log     *kafka.Client
	file    string // the configuration
	tokens  *auth.Authority
	// service is a token with the scope service.
	service string
}

// fleet3 is a running tier 3. It reuses fleet2 for the load balancer, the API instances and the cache.
type fleet3 struct {
	fleet2
	world3      world3
	aggregators []*fleet.Server
}

// newWorld3 prepares databases with these slots (none: two with half of them each), on two servers, and the
// configuration.
func newWorld3(tb testing.TB, bin string, on servers3, slotsOf ...string) world3 {
	tb.Helper()
	if len(slotsOf) == 0 {
		slotsOf = []string{"0-127", "128-255"}
	}
	w := world3{servers3: on, likectl: fleet.Program{Bin: bin}, first: tb.TempDir(), topic: "likes-" + tiertest.NameOf(tb), cluster: containers.StartRedisCluster(tb)}
	transport := &kafka.Transport{}
	tb.Cleanup(transport.CloseIdleConnections)
	w.log = &kafka.Client{Addr: kafka.TCP(w.kafka.Addr()), Transport: transport}
	var databases strings.Builder
	for i, of := range slotsOf {
		w.dsns = append(w.dsns, w.postgres[i%len(w.postgres)].Database(tb))
		fmt.Fprintf(&databases, "    - {dsn: %q, slots: %q}\n", w.dsns[i], of)
		pool, err := pgxpool.New(context.Background(), w.dsns[i])
		require.NoError(tb, err)
		tb.Cleanup(pool.Close)
		w.pools = append(w.pools, pool)
	}
	w.tokens = fleet.SecretOf(tb, w.first).Tokens(tb)
	var err error
	w.service, err = w.tokens.Mint(1, auth.Service, time.Hour)
	require.NoError(tb, err)
	w.file = fleet.TempFile(tb, "tier3.yaml", fmt.Sprintf(`tier: 3
postgres:
  clusters:
%skafka:
  addrs: [%s]
  topic: %s
  dead_letter_topic: %s-dead
  partitions: %d
  replication: 1
  min_isr: 1
redis:
  addrs: [%s]
%s`, databases.String(), w.kafka.Addr(), w.topic, w.topic, partitions3, strings.Join(w.cluster.Addrs(), ", "), generousLimits()))
	w.args = []string{"-c", w.file}
	w.likectl.Env = []string{
		"LIKECTL_STOP_DELAY=" + balancetest.StopDelay.String(), "LIKECTL_LIMITS_TRUSTED_PROXIES=127.0.0.1",
		"LIKECTL_REDIS_TIMEOUT=200ms", // 20 processes share two cores
	}
	w.likectl.Run(tb, "schema", "up", "-c", w.file, "--data", w.first)
	return w
}

// data makes the data folder of a process.
func (w world3) data(tb testing.TB) string {
	tb.Helper()
	return fleet.SecretOf(tb, w.first).NewFolder(tb)
}

// start3 starts three API instances behind the load balancer, and three aggregators, all with the extra environment
// variables.
func start3(t *testing.T, bin string, more ...string) *fleet3 {
	t.Helper()
	w := newWorld3(t, bin, shared3(t))
	w.likectl.Env = append(w.likectl.Env, more...)
	return w.start(t)
}

func (w world3) start(t *testing.T) *fleet3 {
	t.Helper()
	f := &fleet3{world3: w}
	f.cluster, f.tokens = w.cluster, w.tokens
	serve := func(roles string) *fleet.Server {
		return w.likectl.Serve(t, slices.Concat(w.args, []string{"--data", w.data(t), "--roles", roles})...)
	}
	for range balancetest.Instances {
		f.servers = append(f.servers, serve("api"))
		f.aggregators = append(f.aggregators, serve("aggregator"))
	}
	// An instance is also ready while it spools, and a busy broker may take long over a new topic.
	for _, s := range slices.Concat(f.servers, f.aggregators) {
		require.Eventually(t, func() bool {
			mode, err := fleet.Metric(t.Context(), s.AdminURL, "likectl_mode")
			return err == nil && mode == 1
		}, 5*time.Minute, 50*time.Millisecond, "every backend is up")
	}
	f.Balancer = balancetest.NewBalancer(t, balancetest.Repeat, f.servers)
	require.NoError(t, f.Up(t.Context(), balancetest.Instances))
	f.fleet = tiertest.Fleet{URL: f.URL, ServiceToken: w.service, Contract: tiers.Tier3(), Settled: f.settled, Applied: w.applied, Clients: 6}
	for _, s := range f.servers {
		f.fleet.Instances = append(f.fleet.Instances, s.URL)
	}
	return f
}

func (f *fleet3) settled(ctx context.Context) error { return f.world3.settled(ctx, f.servers) }

// settled waits until spools, log and dirty rows are drained, and the in-process caches have expired.
func (w world3) settled(ctx context.Context, servers []*fleet.Server) error {
	if err := w.delivered(ctx, servers); err != nil {
		return err
	}
	for _, pool := range w.pools {
		if err := until(ctx, func(ctx context.Context) error {
			var dirty int
			err := pool.QueryRow(ctx, "select count(*) from cache_dirty").Scan(&dirty)
			return errors.Join(err, waiting(dirty > 0, "%d dirty rows", dirty))
		}); err != nil {
			return err
		}
	}
	return retry.Sleep(ctx, 1500*time.Millisecond)
}

// delivered is like applied, but first waits for the spools to drain.
func (w world3) delivered(ctx context.Context, servers []*fleet.Server) error {
	for _, s := range servers {
		if err := until(ctx, func(ctx context.Context) error {
			n, err := fleet.Metric(ctx, s.AdminURL, "likectl_spool_operations")
			return errors.Join(err, waiting(n > 0, "%v operations in a spool", n))
		}); err != nil {
			return err
		}
	}
	return w.applied(ctx)
}

// applied returns once the databases have all that the log holds now.
func (w world3) applied(ctx context.Context) error {
	ends, err := w.ends(ctx)
	for i := 0; i < len(w.pools) && err == nil; i++ {
		err = until(ctx, func(ctx context.Context) error {
			waits, err := w.behind(ctx, w.pools[i], i, ends)
			return errors.Join(err, waiting(waits != "", "Postgres %d: %s", i, waits))
		})
	}
	return err
}

func waiting(waits bool, format string, args ...any) error {
	if waits {
		return fmt.Errorf(format, args...)
	}
	return nil
}

// behind compares one database with the ends of the log, as far as it has slots.
func (w world3) behind(ctx context.Context, conn *pgxpool.Pool, cluster int, ends []int64) (string, error) {
	var home shard.Map
	var bytes []byte
	if err := conn.QueryRow(ctx, "select home from likectl_slots").Scan(&bytes); err != nil {
		return "", err
	}
	copy(home[:], bytes)
	for p, end := range ends {
		if !home.Holds(cluster, p, partitions3) {
			continue
		}
		var next int64
		err := conn.QueryRow(ctx, "select coalesce(max(next), 0) from likectl_log where topic = $1 and partition = $2", w.topic, p).Scan(&next)
		if err != nil || next < end {
			return fmt.Sprintf("partition %d is applied up to %d of %d", p, next, end), err
		}
	}
	return "", nil
}

// ends returns the offset behind the last record of each partition.
func (w world3) ends(ctx context.Context) ([]int64, error) {
	req := &kafka.ListOffsetsRequest{Topics: map[string][]kafka.OffsetRequest{}}
	for p := range partitions3 {
		req.Topics[w.topic] = append(req.Topics[w.topic], kafka.LastOffsetOf(p))
	}
	ends := make([]int64, partitions3)
	return ends, until(ctx, func(ctx context.Context) error { // partitions of a busy broker have no leader for a moment
		resp, err := w.log.ListOffsets(ctx, req)
		if err != nil {
			return err
		}
		for _, p := range resp.Topics[w.topic] {
			if p.Error != nil {
				return p.Error
			}
			ends[p.Partition] = p.LastOffset
		}
		return nil
	})
}

func TestTier3WhileRedisGoesWrong(t *testing.T) {
	t.Parallel()
	f := start3(t, fleet.Build(t))
	tiertest.Outages(t, f.fleet, f.redisOutages(t)...)
}

func TestTier3WhileAggregatorsGoWrong(t *testing.T) {
	longtest.Only(t, "outages3")
	t.Parallel()
	f := start3(t, fleet.Build(t))
	tiertest.Case(t, 68)
	tiertest.Outages(t, f.fleet,
		tiertest.Outage{Stale: true, Name: "an aggregator killed every 2 s", For: longtest.Pick(5*time.Second, 60*time.Second), Start: f.killAggregators},
		tiertest.Outage{
			Name: "an aggregator stopped (SIGSTOP) for longer than its lease", For: longtest.Pick(4*time.Second, 15*time.Second),
			Start: func(context.Context) (func(context.Context) error, error) {
				return func(context.Context) error { return f.aggregators[0].Signal(syscall.SIGCONT) }, f.aggregators[0].Pause()
			},
		},
		tiertest.Outage{Name: "every record appended again", Start: f.duplicate},
		tiertest.Outage{Name: "a consumer group's offset rewound", Start: f.rewindGroup},
	)
}

func TestTier3WhileBackendsGoWrong(t *testing.T) {
	t.Parallel()
	own := servers3{containers.StartKafka(t), [2]*containers.Postgres{containers.SharedPostgres(t), containers.StartPostgres(t)}}
	f := newWorld3(t, fleet.Build(t), own).start(t)
	tiertest.Outages(t, f.fleet,
		tiertest.Outage{Stale: true, Fails: true, Name: "Kafka killed (SIGKILL)", For: longtest.Pick(4*time.Second, 30*time.Second), Modes: []int{1, 2}, Start: func(context.Context) (func(context.Context) error, error) {
			f.world3.kafka.Kill(t)
			return func(context.Context) error { f.world3.kafka.Start(t); return nil }, nil
		}},
		tiertest.Outage{Stale: true, Fails: true, Name: "one of two Postgres killed", For: longtest.Pick(4*time.Second, 20*time.Second), Modes: []int{1, 2}, Start: func(context.Context) (func(context.Context) error, error) {
			f.world3.postgres[1].Kill(t)
			return func(context.Context) error { f.world3.postgres[1].Start(t); return nil }, nil
		}},
	)
}

// killAggregators kills one aggregator after the other, each started again at once.
func (f *fleet3) killAggregators(ctx context.Context) (func(context.Context) error, error) {
	ctx, stop := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() {
		done <- func() error {
			for n := 0; ; n++ {
				a := f.aggregators[n%len(f.aggregators)]
				if err := a.Kill(); err != nil {
					return err
				}
				if err := a.Start(context.WithoutCancel(ctx)); err != nil {
					return err
				}
				timer := time.NewTimer(2 * time.Second)
				select {
				case <-timer.C:
				case <-ctx.Done():
					timer.Stop()
					return nil
				}
			}
		}()
	}()
	return func(context.Context) error { stop(); return <-done }, nil
}

// duplicate appends every record again, like a late retry by a producer.
func (f *fleet3) duplicate(ctx context.Context) (func(context.Context) error, error) {
	ends, err := f.world3.ends(ctx)
	if err != nil {
		return nil, err
	}
	total := 0
	for p, end := range ends {
		err := until(ctx, func(ctx context.Context) error {
			n, err := f.again(ctx, p, end)
			total += n
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("partition %d: %w", p, err)
		}
	}
	if total == 0 {
		return nil, errors.New("there was no record to append again")
	}
	return nil, nil //nolint:nilnil // it is over at once
}

// again appends what a partition has below an offset once more.
func (f *fleet3) again(ctx context.Context, partition int, end int64) (n int, err error) {
	from, err := kafka.DialLeader(ctx, "tcp", f.world3.kafka.Addr(), f.world3.topic, partition)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	to, err := kafka.DialLeader(ctx, "tcp", f.world3.kafka.Addr(), f.world3.topic, partition)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	for {
		if at, _ := from.Offset(); at >= end {
			return n, nil
		}
		var ms []kafka.Message
		batch := from.ReadBatch(1, 1<<20)
		for {
			m, err := batch.ReadMessage()
			if err != nil || m.Offset >= end {
				break
			}
			ms = append(ms, kafka.Message{Key: m.Key, Value: m.Value})
		}
		if err := batch.Close(); err != nil && len(ms) == 0 {
			return n, err
		}
		if len(ms) == 0 {
			return n, nil
		}
		if _, err := to.WriteMessages(ms...); err != nil {
			return n, err
		}
		n += len(ms)
	}
}

// rewindGroup does what a member that has lost its partitions can do to a consumer
// group: it commits an old offset over a new one. Nothing reads by the group.
func (f *fleet3) rewindGroup(ctx context.Context) (func(context.Context) error, error) {
	for _, offset := range []int64{100, 6} {
		req := &kafka.OffsetCommitRequest{GroupID: f.world3.topic, GenerationID: -1, Topics: map[string][]kafka.OffsetCommit{}}
		for p := range partitions3 {
			req.Topics[f.world3.topic] = append(req.Topics[f.world3.topic], kafka.OffsetCommit{Partition: p, Offset: offset})
		}
		err := until(ctx, func(ctx context.Context) error {
			resp, err := f.world3.log.OffsetCommit(ctx, req)
			if err != nil {
				return err
			}
			for _, p := range resp.Topics[f.world3.topic] {
				if p.Error != nil {
					return p.Error
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return nil, nil //nolint:nilnil // it is over at once
}

// An aggregator dies at a certain place of the protocol, again and again.
func TestTier3DiesAroundItsCommit(t *testing.T) {
	longtest.Only(t, "outages3")
	t.Parallel()
	kills := longtest.Pick(2, 10)
	f := start3(t, fleet.Build(t, "killpoints"))
	tiertest.Case(t, 69)
	api, err := client.Open(t.Context(), client.Default(f.URL, client.Static(f.world3.service)))
	require.NoError(t, err)
	defer api.Close()
	var outages []tiertest.Outage
	for _, mark := range []string{"before window", "after window", "before beat"} {
		outages = append(outages, tiertest.Outage{
			Name: fmt.Sprintf("killed %d times %s", kills, mark),
			Start: func(ctx context.Context) (func(context.Context) error, error) {
				victim := f.aggregators[0]
				if err := victim.Kill(); err != nil {
					return nil, err
				}
				victim.With("LIKECTL_TEST_KILL=" + mark + ":3")
				ctx, cancel := context.WithCancel(ctx)
				defer cancel()
				go f.feed(ctx, api)
				return nil, dieAndRise(ctx, victim, kills)
			},
		})
	}
	tiertest.Outages(t, f.fleet, outages...)
}

// feed likes items in every partition and database until the context ends. An idle aggregator would never reach its
// kill point.
func (*fleet3) feed(ctx context.Context, api *client.Client) {
	ms := make([]likes.Mutation, 16*partitions3)
	for n := 0; retry.Sleep(ctx, 200*time.Millisecond) == nil; n++ {
		for i := range ms {
			item := likes.Item{Type: 1, ID: likes.ItemID(1_000_000 + i)}
			ms[i] = likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: likes.UserID(1_000_000 + n)}}
		}
		api.Apply(ctx, ms) // some fail while things go wrong
	}
}

// TestTier3KillsBehindABalancer: the crash suite with all clients behind the load
// balancer. What is killed is an API instance and an aggregator in one.
func TestTier3KillsBehindABalancer(t *testing.T) {
	t.Parallel()
	w := newWorld3(t, fleet.Build(t), shared3(t))
	var data []string
	for range balancetest.Instances {
		data = append(data, w.data(t))
	}
	tiertest.Crash(t, tiertest.CrashTarget{
		Binary: w.likectl.Bin, Args: w.args, ArgsOf: func(n int) []string { return []string{"--data", data[n]} }, Env: w.likectl.Env, ServiceToken: w.service,
		Servers: balancetest.Instances,
		Balance: func(tb testing.TB, servers []*fleet.Server) string {
			return balancetest.NewBalancer(tb, balancetest.NoRepeat, servers).URL
		},
		Kills: longtest.Pick(2, 20), Between: 500, Staleness: tiers.Tier3().CountStaleness, Applied: w.applied, Settled: w.settled,
	})
}
