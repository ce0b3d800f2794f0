package balancetest_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/e2e/balancetest"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/tiers"
)

// TestTier3OverHTTP runs the HTTP cases on three instances and three aggregators, through the load balancer and at
// each instance. Reads may lag by the contract's staleness plus the log's backlog.
func TestTier3OverHTTP(t *testing.T) {
	t.Parallel()
	f := start3(t, fleet.Build(t), "LIKECTL_VISIBILITY_CACHE=1ns", "LIKECTL_LIMITS_ENABLED=true")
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
	f.world3.likectl.Run(t, "erase", "--user", "1", "--data", f.world3.first, "--admin", f.servers[0].AdminURL)
	f.sharesLimits(t)
	require.NoError(t, f.settled(t.Context()))
	f.noCrossSlot(t)
}
