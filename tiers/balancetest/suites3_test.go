package balancetest_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/tiers"
	"likectl/tiers/balancetest"
	"likectl/tiers/tiertest"
)

// TestTier3OverHTTP holds three instances of tier 3 and three aggregators to the cases of
// the API, through the load balancer and at each instance, on a real Kafka, a real Redis
// Cluster and two real Postgres. What is read may be as old as the contract says and the log
// is behind, and no older.
func TestTier3OverHTTP(t *testing.T) {
	t.Parallel()
	f := start3(t, tiertest.Build(t), "LIKECTL_VISIBILITY_CACHE=1ns", "LIKECTL_LIMITS_ENABLED=true")
	tiertest.Case(t, 104)
	contract := tiers.Tier3()
	tiertest.HTTP(t, tiertest.HTTPTarget{
		BaseURLs:     append([]string{f.URL}, f.fleet.Instances...),
		ServiceToken: f.fleet.ServiceToken, UserToken: f.user(t),
		Staleness: contract.CountStaleness, Lag: contract.CountStaleness, Processes: balancetest.Instances,
		Applied: func(ctx context.Context) error { return f.world3.delivered(ctx, f.servers) },
	})
	for i, n := range f.Sessions(t) {
		require.Positive(t, n, "requests sent to instance %d", i+1)
	}
	tiertest.Likectl(t, f.world3.bin, f.world3.env, "erase", "--user", "1", "--data", f.world3.first, "--admin", f.servers[0].AdminURL)
	f.sharesLimits(t)
	require.NoError(t, f.settled(t.Context()))
	f.noCrossSlot(t)
}
