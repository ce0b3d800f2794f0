package balancetest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/client"
	containers "likectl/testcontainers"
	"likectl/testcontainers/e2e/balancetest"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
)

const stripes4 = 4

// newWorld4 is tier 3's world with the edges in a keyspace of this Cassandra.
func newWorld4(t *testing.T, bin string, cassandra *containers.Cassandra) world3 {
	t.Helper()
	w := newWorld3(t, bin, shared3(t))
	w.likectl.Env = append(w.likectl.Env, "LIKECTL_TIER=4", fmt.Sprint("LIKECTL_KAFKA_STRIPES=", stripes4), "LIKECTL_CASSANDRA_REPLICATION=1",
		"LIKECTL_CASSANDRA_ADDRS="+cassandra.Addr(), "LIKECTL_CASSANDRA_KEYSPACE=likes_"+tiertest.NameOf(t),
		// Items are promoted and folded all the time.
		"LIKECTL_HOT_THRESHOLD=10", "LIKECTL_HOT_WINDOW=1s", "LIKECTL_HOT_FOLD_BELOW=9", "LIKECTL_HOT_FOLD_AFTER=1ms")
	w.likectl.Run(t, "schema", "up", "-c", w.file, "--data", w.first)
	return w
}

func start4(t *testing.T, w world3) *fleet3 {
	t.Helper()
	f := w.start(t)
	f.fleet.Contract, f.fleet.Stripes = tiers.Tier4(), stripes4
	return f
}

// Nothing is reconciled in between: counts have to equal edges by themselves.
// The test is not parallel, because it pauses the shared node.
func TestTier4WhileCassandraAndAggregatorsDie(t *testing.T) {
	tiertest.Case(t, 71)
	cassandra := longtest.Pick(containers.SharedCassandra, containers.StartCassandra)(t) // it is killed only at night
	f := start4(t, newWorld4(t, fleet.Build(t, "killpoints"), cassandra))
	api, err := client.Open(t.Context(), client.Default(f.URL, client.Static(f.world3.service)))
	require.NoError(t, err)
	defer api.Close()
	down := func(name string, d time.Duration, start, end func(testing.TB)) tiertest.Outage {
		return tiertest.Outage{Name: name, For: d, Stale: true, Fails: true, Modes: []int{1, 3}, Start: tiertest.FaultOf(t, name, start, end).Start}
	}
	outages := []tiertest.Outage{
		// Writes time out, and arrive when it goes on.
		down("Cassandra paused", 4*time.Second, cassandra.Pause, cassandra.Unpause),
	}
	// In make test-all, TestTier4Kills and the simulations cover crashes of aggregators.
	nightly := []tiertest.Outage{
		// Under this load, its restart takes two minutes.
		down("Cassandra killed (SIGKILL)", 20*time.Second, cassandra.Kill, cassandra.Start),
		{
			Name: "an aggregator killed between its commit and Cassandra",
			Start: func(ctx context.Context) (func(context.Context) error, error) {
				victim := f.aggregators[0]
				if err := victim.Kill(); err != nil {
					return nil, err
				}
				victim.With("LIKECTL_TEST_KILL=before registers:3")
				ctx, cancel := context.WithCancel(ctx)
				defer cancel()
				go f.feed(ctx, api)
				return nil, dieAndRise(ctx, victim, 10)
			},
		},
	}
	tiertest.Outages(t, f.fleet, append(outages, longtest.Pick(nil, append(nightly, f.redisOutages(t)...))...)...)
	require.NoError(t, f.settled(t.Context()))
	f.world3.likectl.Run(t, "reconcile", "--all", "--dry-run", "-c", f.world3.file, "--data", f.world3.first)
}

// TestTier4Kills is the crash suite: what is killed is an API instance and an aggregator in one.
func TestTier4Kills(t *testing.T) {
	t.Parallel()
	w := newWorld4(t, fleet.Build(t), containers.SharedCassandra(t))
	data := []string{w.data(t), w.data(t)}
	tiertest.Crash(t, tiertest.CrashTarget{
		Binary: w.likectl.Bin, Args: w.args, ArgsOf: func(n int) []string { return []string{"--data", data[n]} }, Env: w.likectl.Env, ServiceToken: w.service,
		Servers: len(data), Kills: longtest.Pick(2, 20), Between: 500, Staleness: tiers.Tier4().CountStaleness, Applied: w.applied, Settled: w.settled,
		Stripes: stripes4,
	})
}

// The cases of the API, visibility among them. They differ from tier 3's only below the engine.
func TestTier4OverHTTP(t *testing.T) {
	longtest.Only(t, "outages4")
	t.Parallel()
	w := newWorld4(t, fleet.Build(t), containers.SharedCassandra(t))
	w.likectl.Env = append(w.likectl.Env, "LIKECTL_VISIBILITY_CACHE=1ns")
	f := start4(t, w)
	tiertest.HTTP(t, tiertest.HTTPTarget{
		BaseURLs: append([]string{f.URL}, f.fleet.Instances...), ServiceToken: f.fleet.ServiceToken, UserToken: f.user(t),
		Staleness: f.fleet.Contract.CountStaleness, Lag: f.fleet.Contract.CountStaleness, Processes: balancetest.Instances,
		Applied: func(ctx context.Context) error { return f.world3.delivered(ctx, f.servers) },
	})
	f.noCrossSlot(t)
}
