package balancetest_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	containers "likectl/testcontainers"
	"likectl/testcontainers/e2e/balancetest"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
)

// These tests inject faults into three tier 2 instances behind the load balancer, on a real Redis Cluster and
// Postgres.

// world2 holds the configuration of tier 2 instances.
type world2 struct {
	likectl fleet.Program
	dsn     string
	// args are what serve is given beside the data folder.
	args []string
	// data are the folders of the instances, each with its own spool and a copy of the
	// secret.
	data    []string
	cluster *containers.RedisCluster
	tokens  *auth.Authority
	// service is a token with the scope service.
	service string
	// near is the TTL of the in-process cache.
	near time.Duration
}

// fleet2 is three instances of tier 2 with their backends.
type fleet2 struct {
	*balancetest.Balancer
	world2
	servers []*fleet.Server
	fleet   tiertest.Fleet
}

// user mints tokens of users.
func (f *fleet2) user(t *testing.T) func(likes.UserID) string {
	return func(u likes.UserID) string {
		token, err := f.tokens.Mint(u, auth.User, time.Hour)
		require.NoError(t, err)
		return token
	}
}

// newWorld2 prepares a database and the instances' data folders.
func newWorld2(tb testing.TB, bin, dsn string, cluster *containers.RedisCluster, more ...string) world2 {
	tb.Helper()
	first := tb.TempDir()
	secret := fleet.SecretOf(tb, first)
	w := world2{likectl: fleet.Program{Bin: bin}, dsn: dsn, cluster: cluster, args: []string{"--tier", "2"}, near: time.Second}
	w.tokens = secret.Tokens(tb)
	var err error
	w.service, err = w.tokens.Mint(1, auth.Service, time.Hour)
	require.NoError(tb, err)
	w.likectl.Env = append([]string{
		"LIKECTL_POSTGRES_DSN=" + dsn, "LIKECTL_REDIS_ADDRS=" + strings.Join(cluster.Addrs(), ","), "LIKECTL_POSTGRES_PARTITIONS=16",
		"LIKECTL_STOP_DELAY=" + balancetest.StopDelay.String(), "LIKECTL_LIMITS_TRUSTED_PROXIES=127.0.0.1",
		"LIKECTL_REDIS_TIMEOUT=200ms", // many processes share two cores
	}, more...)
	w.likectl.Run(tb, "schema", "up", "--data", first)
	for range balancetest.Instances {
		w.data = append(w.data, secret.NewFolder(tb))
	}
	return w
}

// start2 starts three instances of tier 2 behind a load balancer.
func start2(tb testing.TB, bin, dsn string, cluster *containers.RedisCluster, more ...string) *fleet2 {
	tb.Helper()
	return newWorld2(tb, bin, dsn, cluster, more...).start(tb)
}

func (w world2) start(tb testing.TB) *fleet2 {
	tb.Helper()
	f := &fleet2{world2: w}
	likectl := w.likectl.With("LIKECTL_NEAR_FRESH=" + w.near.String())
	for _, data := range f.data {
		f.servers = append(f.servers, likectl.Serve(tb, append([]string{"--data", data}, w.args...)...))
	}
	f.Balancer = balancetest.NewBalancer(tb, balancetest.Repeat, f.servers)
	require.NoError(tb, f.Up(tb.Context(), balancetest.Instances))
	f.fleet = tiertest.Fleet{URL: f.URL, ServiceToken: f.service, Contract: tiers.Tier2(), Settled: f.settled}
	for _, s := range f.servers {
		f.fleet.Instances = append(f.fleet.Instances, s.URL)
	}
	return f
}

func (f *fleet2) settled(ctx context.Context) error { return f.world2.settled(ctx, f.servers) }

// settled waits until the spools are empty, Redis is current, and the in-process caches have expired.
func (w world2) settled(ctx context.Context, servers []*fleet.Server) error {
	conn, err := pgx.Connect(ctx, w.dsn)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	for {
		var dirty int
		if err := conn.QueryRow(ctx, "select count(*) from cache_dirty").Scan(&dirty); err != nil {
			return err
		}
		spooled := 0.0
		for _, s := range servers {
			n, err := fleet.Metric(ctx, s.AdminURL, "likectl_spool_operations")
			if err != nil {
				return err
			}
			spooled += n
		}
		if dirty == 0 && spooled == 0 {
			return retry.Sleep(ctx, w.near+w.near/10)
		}
		if err := retry.Sleep(ctx, 50*time.Millisecond); err != nil {
			return fmt.Errorf("%d dirty rows, %v operations in spools: %w", dirty, spooled, err)
		}
	}
}

// masters calls f with a client of every node that is a master now.
func (f *fleet2) masters(ctx context.Context, do func(ctx context.Context, r *redis.Client) error) error {
	c := redis.NewClusterClient(&redis.ClusterOptions{Addrs: f.cluster.Addrs()})
	defer func() { _ = c.Close() }()
	return c.ForEachMaster(ctx, do)
}

// everywhere retries masters until it succeeds, since a stall of one second causes a failover.
func (f *fleet2) everywhere(ctx context.Context, do func(ctx context.Context, r *redis.Client) error) error {
	return until(ctx, func(ctx context.Context) error { return f.masters(ctx, do) })
}

// until retries a call that may fail on a busy backend.
func until(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, isBack)
	defer cancel()
	return fleet.Until(ctx, isBack, func() error { return do(ctx) })
}

// redisOutages returns the cache faults. No request fails because of them, and the mode stays 1.
func (f *fleet2) redisOutages(t *testing.T) []tiertest.Outage {
	return []tiertest.Outage{
		{Name: "FLUSHALL", Start: func(ctx context.Context) (func(context.Context) error, error) {
			return nil, f.everywhere(ctx, func(ctx context.Context, r *redis.Client) error { return r.FlushAll(ctx).Err() })
		}},
		{Name: "every key evicted, one by one", Start: func(ctx context.Context) (func(context.Context) error, error) {
			return nil, f.everywhere(ctx, func(ctx context.Context, r *redis.Client) error {
				keys := r.Scan(ctx, 0, "*", 1000).Iterator()
				for keys.Next(ctx) {
					if err := r.Del(ctx, keys.Val()).Err(); err != nil {
						return err
					}
				}
				return keys.Err()
			})
		}},
		{Name: "Redis stopped (SIGSTOP)", For: longtest.Pick(4*time.Second, 30*time.Second), Start: func(context.Context) (func(context.Context) error, error) {
			f.cluster.Pause(t)
			return func(context.Context) error { f.cluster.Unpause(t); return nil }, nil
		}},
		{Name: "a Redis master killed (SIGKILL)", For: longtest.Pick(4*time.Second, 15*time.Second), Start: func(context.Context) (func(context.Context) error, error) {
			master := f.cluster.MasterOf(t, "i:1:1")
			f.cluster.KillNode(t, master)
			return func(context.Context) error { f.cluster.StartNode(t, master); return nil }, nil
		}},
	}
}

func TestTier2WhileRedisGoesWrong(t *testing.T) {
	t.Parallel()
	f := start2(t, fleet.Build(t), containers.SharedPostgres(t).Database(t), containers.StartRedisCluster(t))
	tiertest.Outages(t, f.fleet, f.redisOutages(t)...)
}

func TestTier2WhilePostgresGoesWrong(t *testing.T) {
	t.Parallel()
	postgres := containers.StartPostgres(t)
	f := start2(t, fleet.Build(t), postgres.Database(t), containers.StartRedisCluster(t))
	tiertest.Outages(t, f.fleet,
		tiertest.Outage{Stale: true, Fails: true, Name: "Postgres killed (SIGKILL)", For: longtest.Pick(4*time.Second, 20*time.Second), Modes: []int{1, 4}, Start: func(context.Context) (func(context.Context) error, error) {
			postgres.Kill(t)
			return func(context.Context) error { postgres.Start(t); return nil }, nil
		}},
		// Over before the commits that it broke are known not to begin any more.
		tiertest.Outage{Fails: true, May: []int{4}, Name: "Postgres killed and started at once", Start: func(context.Context) (func(context.Context) error, error) {
			postgres.Kill(t)
			postgres.Start(t)
			return nil, nil //nolint:nilnil // it is over at once
		}},
		// It is missed after 3 s, and the commits under way fail after 4.
		tiertest.Outage{Stale: true, Fails: true, Name: "Postgres stopped (SIGSTOP)", For: longtest.Pick(5*time.Second, 20*time.Second), Modes: []int{1, 4}, Start: func(context.Context) (func(context.Context) error, error) {
			postgres.Pause(t)
			return func(context.Context) error { postgres.Unpause(t); return nil }, nil
		}},
		// Mode 4 is over as soon as Redis is missed.
		tiertest.Outage{Stale: true, Fails: true, May: []int{4}, Name: "Postgres and Redis killed", For: longtest.Pick(0, 10*time.Second), Modes: []int{1, 5}, Start: func(context.Context) (func(context.Context) error, error) {
			postgres.Kill(t)
			f.cluster.Pause(t)
			return func(context.Context) error { f.cluster.Unpause(t); postgres.Start(t); return nil }, nil
		}},
	)
}

// An old copy of the cache comes back: every node is killed and loads what it had
// saved before the writes since.
func TestTier2WithAnOldCopyOfRedis(t *testing.T) {
	longtest.Only(t, "outages2")
	t.Parallel()
	cluster := containers.StartRedisCluster(t, "--appendonly", "no")
	f := start2(t, fleet.Build(t), containers.SharedPostgres(t).Database(t), cluster)
	f.fleet.Calm = 4 * time.Second // until cells are filled that live for longer than a young history's
	tiertest.Outages(t, f.fleet,
		tiertest.Outage{Name: "a snapshot is taken", Start: func(ctx context.Context) (func(context.Context) error, error) {
			for _, addr := range cluster.Addrs() { // replicas too: any node may be a master afterwards
				r := redis.NewClient(&redis.Options{Addr: addr})
				if err := errors.Join(r.Save(ctx).Err(), r.Close()); err != nil {
					return nil, err
				}
			}
			return nil, nil //nolint:nilnil // it is over at once
		}},
		tiertest.Outage{Name: "all nodes killed, the snapshot loaded", For: 4 * time.Second, Start: func(ctx context.Context) (func(context.Context) error, error) {
			for _, addr := range cluster.Addrs() {
				cluster.KillNode(t, addr)
			}
			for _, addr := range cluster.Addrs() {
				_, port, _ := strings.Cut(addr, ":")
				if _, err := cluster.Exec(ctx, "/usr/local/bin/rediscluster.sh", "node", port); err != nil {
					return nil, err
				}
			}
			var keys atomic.Int64
			err := f.everywhere(ctx, func(ctx context.Context, r *redis.Client) error { // once they have loaded it
				n, err := r.DBSize(ctx).Result()
				keys.Add(n)
				return err
			})
			if err == nil && keys.Load() == 0 {
				err = errors.New("no node loaded anything: there is no old copy to be wrong")
			}
			return nil, err
		}})
}

// The primary is lost for good and its synchronous replica promoted, by hand: likectl
// finds it by itself. A process that is killed refuses connections; a machine that is lost
// says nothing.
func TestTier2LosesItsPrimary(t *testing.T) {
	t.Parallel()
	for how, lose := range map[string]func(*containers.Postgres, testing.TB){"killed": (*containers.Postgres).Kill, "silent": (*containers.Postgres).Pause} {
		t.Run(how, func(t *testing.T) {
			if how == "killed" {
				longtest.Only(t, "outages2")
			}
			pair := containers.StartPostgresPair(t)
			f := start2(t, fleet.Build(t), pair.DSN("postgres"), containers.StartRedisCluster(t), "LIKECTL_POSTGRES_REPLICA_DSN="+pair.Standby.DSN("postgres"))
			f.dsn = pair.Standby.DSN("postgres") // where it is seen that all has settled
			tiertest.Outages(t, f.fleet, tiertest.Outage{
				Stale: true, Fails: true, May: []int{4}, Name: "the primary " + how + ", the replica promoted", For: longtest.Pick(0, 20*time.Second), Modes: []int{1, 2},
				Start: func(context.Context) (func(context.Context) error, error) {
					lose(pair.Primary, t)
					return func(context.Context) error { pair.Promote(t); return nil }, nil
				},
			})
		})
	}
}

// Idle instances still accept likes in an outage. Likes of a restricted item get 503, since visibility cannot be
// checked.
func TestTier2SaysWhatItDoesWithoutPostgres(t *testing.T) {
	t.Parallel()
	postgres := containers.StartPostgres(t)
	f := start2(t, fleet.Build(t), postgres.Database(t), containers.StartRedisCluster(t))
	instance, user := f.servers[0].URL, f.user(t)
	without := func(liker likes.UserID, body string, status int, means string) {
		t.Helper()
		postgres.Kill(t)
		var ready answer
		require.Eventually(t, func() bool {
			ready = ask(t, http.MethodGet, instance+"/readyz", "", "")
			return strings.Contains(ready.Body, means)
		}, isBack, 20*time.Millisecond, "%+v", &ready)
		a := ask(t, http.MethodPost, instance+"/v1/like", user(liker), body)
		require.Equal(t, status, a.Status, a.Body)
	}
	without(1, likeBody, http.StatusAccepted, "answered 202 accepted")
	postgres.Start(t)
	told := answered(t, http.MethodPut, instance+"/v1/items", f.service, `{"item_id":"77","item_type":"post","owner_id":"7","visibility":"private"}`)
	require.Equal(t, http.StatusOK, told.Status, told.Body)
	without(2, `{"item_id":"77","item_type":"post"}`, http.StatusServiceUnavailable, "visibility.stale")
	postgres.Start(t)
}

// An instance dies at a certain place of the protocol, again and again.
func TestTier2DiesBetweenCommitAndCache(t *testing.T) {
	t.Parallel()
	kills := longtest.Pick(2, 50)
	f := start2(t, fleet.Build(t, "killpoints"), containers.SharedPostgres(t).Database(t), containers.StartRedisCluster(t))
	var outages []tiertest.Outage
	for _, mark := range []string{"before commit", "before puts"} {
		outages = append(outages, tiertest.Outage{
			Fails: true, Name: fmt.Sprintf("killed %d times %s", kills, mark),
			Start: func(ctx context.Context) (func(context.Context) error, error) {
				victim := f.servers[0]
				if err := victim.Kill(); err != nil {
					return nil, err
				}
				victim.With("LIKECTL_TEST_KILL=" + mark + ":6")
				return nil, dieAndRise(ctx, victim, kills)
			},
		})
	}
	tiertest.Outages(t, f.fleet, outages...)
}

// dieAndRise starts a server that crashes the given number of times, possibly before it is ready, and then one that
// keeps running.
func dieAndRise(ctx context.Context, s *fleet.Server, kills int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(1+kills)*isBack)
	defer cancel()
	for range kills {
		if err := s.Launch(); err != nil {
			return err
		}
		if err := s.Gone(ctx); err != nil {
			return err
		}
	}
	s.With()
	return s.Start(ctx)
}
