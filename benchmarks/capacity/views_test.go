package capacity

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/result"
)

func TestViewsTakeCoresAndDisk(t *testing.T) {
	without := Load{Likes: 1000, Reads: 5000, Edges: 1e9, EventRetention: 7 * day, Regions: 1}
	with := without
	with.Views = 100_000
	for tier := 1; tier <= 4; tier++ {
		before, after := Size(tier, without, large, nil), Size(tier, with, large, nil)
		require.Equal(t, "measured", after.Costs[views].Basis)
		for _, part := range []string{api, postgres} {
			cores := 10_000 * after.Costs[views].CPU[part] / 1e6 / writeKnee / headroom
			require.Positive(t, cores)
			require.GreaterOrEqual(t, after.of(part).Cores-before.of(part).Cores, cores-0.1, "tier %d, %s", tier, part)
		}
		require.InEpsilon(t, 10_000*7*day*eventBytes/headroom, after.of(postgres).Disk-before.of(postgres).Disk, 0.001)
		require.InEpsilon(t, 1+101*before.of(kafka).Disk, 1+after.of(kafka).Disk, 0.001)
		require.Greater(t, secondsOf(t, after, "recovery"), secondsOf(t, before, "recovery"))
	}
}

func TestAPlanNamesTheRetentionIfEventIDsOutweighLikes(t *testing.T) {
	for retention, named := range map[float64]bool{7 * day: true, day: false} {
		p := Lowest(Load{Likes: 1000, Views: 58_000, Edges: 1e9, EventRetention: retention, Regions: 1}, machine, nil)
		require.Equal(t, named, strings.Contains(strings.Join(p.Notes[:p.Headlines], " "), "events.retention"))
	}
}

func TestOnlyARunOfViewsAloneGivesTheirCost(t *testing.T) {
	own, err := FromRuns([]result.Run{
		run(1000, map[string]float64{api: 300}, Views),
		run(2000, map[string]float64{api: 1}, "feed", Views),
	})
	require.NoError(t, err)
	require.InDelta(t, 300, own.costs(1)[views].CPU[api], 0)
	require.False(t, own.costs(1)[feed].own())
}
