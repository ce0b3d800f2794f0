package balancetest_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	"likectl/pkg/client"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/e2e/balancetest"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
)

// These tests run the single-process suites on three tier 2 instances behind the load balancer.

// TestTier2OverHTTP runs the HTTP cases through the load balancer and at each instance, within the contract's
// staleness.
func TestTier2OverHTTP(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "outages2")
	w := newWorld2(t, fleet.Build(t), containers.SharedPostgres(t).Database(t), containers.StartRedisCluster(t),
		"LIKECTL_VISIBILITY_CACHE=1ns", "LIKECTL_LIMITS_ENABLED=true")
	tiertest.Case(t, 104)
	w.args = append(w.args, "-c", generous(t))
	f := w.start(t)
	tiertest.HTTP(t, tiertest.HTTPTarget{
		BaseURLs:     append([]string{f.URL}, f.fleet.Instances...),
		ServiceToken: f.fleet.ServiceToken, UserToken: f.user(t),
		Staleness: tiers.Tier2().CountStaleness, Processes: balancetest.Instances,
	})
	for i, n := range f.Sessions(t) {
		require.Positive(t, n, "requests sent to instance %d", i+1)
	}
	w.likectl.Run(t, "erase", "--user", "1", "--data", w.data[0], "--admin", f.servers[0].AdminURL)
	f.sharesLimits(t)
	require.NoError(t, f.settled(t.Context())) // Redis then reflects the erasure
	f.noCrossSlot(t)
}

// noCrossSlot requires that no node of the cluster has answered CROSSSLOT to anything.
func (f *fleet2) noCrossSlot(t *testing.T) {
	t.Helper()
	require.NoError(t, f.masters(t.Context(), func(ctx context.Context, r *redis.Client) error {
		stats, err := r.Info(ctx, "errorstats").Result()
		t.Logf("errors that %v has answered: %q", r, stats)
		if strings.Contains(stats, "CROSSSLOT") {
			err = errors.Join(err, fmt.Errorf("%v: %s", r, stats))
		}
		if err != nil {
			return err
		}
		// One that there was would be there.
		if crossed := r.MGet(ctx, "a", "b").Err(); crossed == nil || !strings.HasPrefix(crossed.Error(), "CROSSSLOT") {
			return fmt.Errorf("%v answers two slots with %w", r, crossed)
		}
		stats, err = r.Info(ctx, "errorstats").Result()
		if err == nil && !strings.Contains(stats, "CROSSSLOT") {
			err = fmt.Errorf("%v does not count its errors: %s", r, stats)
		}
		return err
	}))
}

// sharesLimits requires that instances count calls together.
func (f *fleet2) sharesLimits(t *testing.T) {
	t.Helper()
	for _, s := range f.servers {
		shared, err := fleet.Metric(t.Context(), s.AdminURL, `likectl_limit_decisions_total{source="shared"}`)
		require.NoError(t, err)
		require.Positive(t, shared, "calls whose limit was counted in Redis")
	}
}

// generous returns a configuration file with limits that nobody reaches: they are
// counted all the same.
func generous(tb testing.TB) string {
	tb.Helper()
	return fleet.TempFile(tb, "limits.yaml", generousLimits())
}

func generousLimits() string {
	var b strings.Builder
	b.WriteString("limits:\n")
	for _, name := range []string{"like", "unlike", "save", "unsave", "view", "share", "ip", "service"} {
		fmt.Fprintf(&b, "  %s: [{limit: 1000000, window: 1m}]\n", name)
	}
	return b.String()
}

// TestTier2Conformance runs the conformance suite on the fleet.
func TestTier2Conformance(t *testing.T) {
	longtest.Only(t, "outages2")
	t.Parallel()
	tiertest.Run(t, behindABalancer())
}

// TestTier2Metamorphic compares the fleet with the oracle.
func TestTier2Metamorphic(t *testing.T) {
	longtest.Only(t, "outages2")
	t.Parallel()
	tiertest.Metamorphic(t, behindABalancer())
}

// behindABalancer opens fleets of tier 2, each service being a client of the load
// balancer: a call of any goes to whichever instance is free.
func behindABalancer() tiertest.Harness {
	return tiertest.Harness{Open: func(tb testing.TB, instances int) *tiertest.Cluster {
		tb.Helper()
		w := newWorld2(tb, fleet.Build(tb), containers.SharedPostgres(tb).Database(tb), containers.StartRedisCluster(tb))
		w.near = 50 * time.Millisecond // the suites settle after every other step
		f := w.start(tb)
		db, err := postgres.Open(tb.Context(), postgres.Config{DSN: f.dsn, MaxConns: 4, Writers: 1, StatementTimeout: 5 * time.Second, Cached: true})
		require.NoError(tb, err)
		tb.Cleanup(func() { require.NoError(tb, db.Close()) })
		c := &tiertest.Cluster{
			Settle: f.settled, Auditor: db, Remote: true,
			Drift: func(ctx context.Context, k store.Key, n int64) error { return tiertest.Drift(ctx, f.dsn, k, n) },
		}
		for range instances {
			s, err := client.Open(tb.Context(), client.Default(f.URL, func(context.Context) (string, error) { return f.tokens.Mint(1, auth.Service, time.Hour) }))
			require.NoError(tb, err)
			tb.Cleanup(s.Close)
			c.Services = append(c.Services, s)
		}
		return c
	}}
}

// A current replica serves listings without a version token. Pausing its replay shows which server responded.
func TestTier2ListsFromItsReplica(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "outages2")
	pair := containers.StartPostgresPair(t)
	conn, err := pgx.Connect(t.Context(), pair.Standby.DSN("postgres"))
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	replay := func(what string) {
		t.Helper()
		_, err := conn.Exec(t.Context(), "select pg_wal_replay_"+what+"()")
		require.NoError(t, err)
	}
	replay("pause") // instances start before it has the schema
	f := start2(t, fleet.Build(t), pair.DSN("postgres"), containers.StartRedisCluster(t), "LIKECTL_POSTGRES_REPLICA_DSN="+pair.Standby.DSN("postgres"))
	replay("resume")
	instance, mint := f.fleet.Instances[0], f.user(t)
	listed := func(user likes.UserID, headers ...string) bool {
		t.Helper()
		a := answered(t, http.MethodGet, instance+"/v1/likers?item_id=1&item_type=post&limit=1000", mint(1), "", headers...)
		require.Equal(t, http.StatusOK, a.Status, a.Body)
		return strings.Contains(a.Body, fmt.Sprintf(`"user_id":"%d"`, user))
	}
	for user := likes.UserID(1); ; user++ {
		require.Less(t, user, likes.UserID(1000), "the replica never lists") // as many as a page has
		replay("pause")
		liked := answered(t, http.MethodPost, instance+"/v1/like", mint(user), likeBody)
		require.Equal(t, http.StatusOK, liked.Status, liked.Body)
		without := listed(user)
		require.True(t, listed(user, "Like-Min-Version", liked.Header.Get("Like-Version")), "with the version the list includes the like")
		if !without { // from the replica; once that is too far behind, from the primary
			bound := time.Now().Add(tiers.Tier2().EdgeStaleness)
			for late := false; !listed(user); late = time.Now().After(bound) { // before it is asked, however long that takes
				require.False(t, late, "a list is older than the contract says")
			}
			replay("resume")
			return
		}
		replay("resume") // nothing was proven of it yet
		require.Eventually(t, func() bool {
			var there bool
			err := conn.QueryRow(t.Context(), "select exists(select from edges where user_id = $1)", int64(user)).Scan(&there)
			return err == nil && there
		}, isBack, 20*time.Millisecond)
	}
}

// TestTier2KillsBehindABalancer runs the crash suite through the load balancer, killing instances and the database.
// The balancer must not retry, or the history could not be checked exactly.
func TestTier2KillsBehindABalancer(t *testing.T) {
	t.Parallel()
	server := containers.SharedPostgres(t)
	w := newWorld2(t, fleet.Build(t), server.Database(t), containers.StartRedisCluster(t))
	tiertest.Crash(t, tiertest.CrashTarget{
		Binary: w.likectl.Bin, Args: w.args, ArgsOf: func(n int) []string { return []string{"--data", w.data[n]} }, Env: w.likectl.Env, ServiceToken: w.service,
		Servers: balancetest.Instances,
		Balance: func(tb testing.TB, servers []*fleet.Server) string {
			return balancetest.NewBalancer(tb, balancetest.NoRepeat, servers).URL
		},
		Quiesce: func(ctx context.Context, n int) error {
			return tiertest.NoSessions(ctx, server.DSN("postgres"), n)
		},
		Kills: longtest.Pick(2, 20), Between: 500, Staleness: tiers.Tier2().CountStaleness, Settled: w.settled,
	})
}
