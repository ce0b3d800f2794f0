package capacity

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// visitors is the load of the old store in benchmarks/tiers, with far more users.
var visitors = Load{Likes: 50, Reads: 250, Edges: 1e9, History: DefaultHistory, Regions: 1}

func TestSetsTakeMemory(t *testing.T) {
	extra := func(tier int, history float64) float64 {
		with, without := visitors, visitors
		with.History, without.History = history, 0
		long, none := Size(tier, with, machine, nil), Size(tier, without, machine, nil)
		return long.of(redis).Memory - none.of(redis).Memory
	}
	require.Positive(t, extra(2, DefaultHistory))
	require.Greater(t, extra(2, 2*DefaultHistory), extra(2, DefaultHistory))
	require.InEpsilon(t, extra(2, DefaultHistory), extra(3, DefaultHistory), 0.05, "both tiers cache fingerprints")
	require.Greater(t, extra(4, DefaultHistory), 5*extra(3, DefaultHistory), "tier 4 caches whole edges, which are over five times as large")

	few := visitors
	few.Edges = 1e6
	p := Size(2, few, machine, nil)
	require.Less(t, p.setMemory(), 5e6, "a thousand users have a thousand sets")
}

func TestOnlyAStoreBeyondItsMemoryReadsFromDisk(t *testing.T) {
	const missesPerRequest = 0.6 // measured on the old store
	for tier := 1; tier <= 3; tier++ {
		p := Size(tier, visitors, machine, nil)
		require.InEpsilon(t, 300*missesPerRequest/headroom, p.of(postgres).DiskReads, 0.2, "tier %d", tier)
	}
	p := Size(4, visitors, machine, nil)
	require.Zero(t, p.of(postgres).DiskReads)
	require.Positive(t, p.of(cassandra).DiskReads)

	small := visitors
	small.Edges = 1e6
	p = Size(2, small, machine, nil)
	require.Zero(t, p.of(postgres).DiskReads)
}

func TestFeedsLookUpTheirPagesIfFingerprintsFallBehind(t *testing.T) {
	p := Plan{Tier: 2, Load: Load{Reads: 1e5, Edges: 1e11, History: DefaultHistory, Regions: 1}}
	require.Greater(t, p.historyStatements(fleet{1, 1, 1}), 0.9*p.Load.Reads)
	require.Less(t, p.historyStatements(fleet{100, 1, 1}), 0.5*p.Load.Reads)
}

func TestOneMoreLikeInAnAverageHistoryChangesLittle(t *testing.T) {
	cores := func(history float64) float64 {
		p := Size(2, Load{Likes: 5000, Reads: 50_000, Edges: 1e9, History: history, Regions: 1}, machine, nil)
		return p.of(postgres).Cores
	}
	require.InEpsilon(t, cores(shortHistory), cores(shortHistory+1), 0.1)
}
