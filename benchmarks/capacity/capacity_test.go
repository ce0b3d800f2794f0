package capacity

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/result"
)

var machine = Machine{Cores: 16, Memory: 64e9, Disk: 4e12, IOPS: DefaultIOPS}

func TestLowestTier(t *testing.T) {
	const several = 2
	for name, c := range map[string]struct {
		load           Load
		tier, services int
		because        string
	}{
		"small":                {Load{Likes: 1000, Reads: 1000, Edges: 1e8, Regions: 1}, 1, 1, ""},
		"reads":                {Load{Likes: 1000, Reads: 1e5, Edges: 1e8, Regions: 1}, 2, 1, "Postgres machines"},
		"writes":               {Load{Likes: 4e5, Edges: 1e9, Regions: 1, Sticky: true}, 3, 1, "Postgres machines"},
		"disk":                 {Load{Likes: 1000, Edges: 1e11, Regions: 1}, 3, 1, "Postgres machines"},
		"more than 256 disks":  {Load{Likes: 1000, Edges: 1e13, Regions: 1}, 4, several, "can have 256"},
		"one item":             {Load{Likes: 1e5, Hot: 1e5, Edges: 1e9, Regions: 1}, 4, 1, "busiest item"},
		"ten million likes":    {Load{Likes: 1e7, Reads: 5e7, Hot: 1e5, Edges: 5e11, Regions: 1}, 4, several, "Postgres machines"},
		"regions":              {Load{Likes: 1000, Edges: 1e6, Regions: 3}, 5, 1, "3 regions"},
		"beyond one service":   {Load{Likes: 2e7, Hot: 2e5, Edges: 1e13, Regions: 1}, 4, several, "can have 256"},
		"an item beyond reach": {Load{Likes: 5e6, Hot: 5e6, Edges: 1e9, Regions: 1}, 4, 0, "tier 3"},
	} {
		p := Lowest(c.load, machine, nil)
		require.Equal(t, [2]int{c.tier, c.services}, [2]int{p.Tier, min(p.Services, several)}, name)
		require.Equal(t, c.services == 1, len(p.Exceeds) == 0, name)
		require.Len(t, p.Lower, c.tier-1, name)
		require.Contains(t, strings.Join(p.Lower, "\n"), c.because, name)
		for _, part := range p.Parts {
			n := float64(part.Machines)
			require.True(t, part.Cores <= n*machine.Cores && part.Memory <= n*machine.Memory && part.Disk <= n*machine.Disk, "%s: %+v", name, part)
		}
	}
}

func run(achieved float64, cpu map[string]float64, kinds ...string) result.Run {
	r := result.Run{Achieved: achieved}
	for name, us := range cpu {
		r.Processes = append(r.Processes, result.Process{Name: name, PerRequest: us})
	}
	for _, k := range kinds {
		r.Kinds = append(r.Kinds, result.Kind{Name: k})
	}
	return r
}

func TestAPlanFromOwnRuns(t *testing.T) {
	failed := run(9000, map[string]float64{api: 1}, "write")
	failed.Invalid = []string{"requests failed"}
	own, err := FromRuns([]result.Run{
		run(1000, map[string]float64{api: 900, "Postgres": 900, generator: 10}, "write"),
		run(5000, map[string]float64{api: 140, "Postgres": 350, generator: 10}, "write"),
		failed,
		run(6000, map[string]float64{api: 700, generator: 10}, "write", "count", "counts", "has"),
	})
	require.NoError(t, err)
	p := Size(1, Load{Likes: 10_000, Edges: 50e6, Regions: 1}, Machine{Cores: 2, Memory: 64e9, Disk: 4e12}, own)
	require.InDelta(t, 4000*writeKnee, p.Knee, 1, "2 cores at 500 µs")
	forBatches := func(part string) float64 { return p.overhead(part, p.fleet()) / 1e6 / headroom }
	require.InDelta(t, 2/writeKnee+forBatches(api), p.Parts[0].Cores, 0.1, "1.4 cores, 70 % used")
	require.InDelta(t, 5/writeKnee+forBatches(postgres), p.Parts[1].Cores, 0.1)
	require.InDelta(t, 51e6*edgeBytes/0.7, p.Parts[1].Disk, 1)
	require.Equal(t, "your run", p.Costs[0].Basis)
	require.Equal(t, "your run; postgres as shipped", p.Costs[2].Basis)
	require.InDelta(t, 700, p.Costs[2].CPU[api], 0)
	require.Equal(t, Shipped().of(2), own.costs(2))
	require.InDelta(t, 700, p.Costs.read(api), 0.01)
	unmeasured := Shipped().of(1)
	require.InDelta(t, unmeasured[feed].CPU[api], unmeasured.read(api), 0)

	for message, runs := range map[string][]result.Run{
		"no valid run":         {failed, run(1, map[string]float64{api: 1}, "batch")},
		"--watch likectl=PID":  {run(1, map[string]float64{generator: 1}, "write")},
		`watches "db"`:         {run(1, map[string]float64{api: 1, "db": 1}, "write")},
		"of tier 2 in another": {run(1, map[string]float64{api: 1}, "write"), run(1, map[string]float64{api: 1, redis: 1}, "has")},
	} {
		_, err := FromRuns(runs)
		require.ErrorContains(t, err, message)
	}
}

func TestEachRegionStoresAllLikesAndTakesAShareOfRequests(t *testing.T) {
	load := Load{Likes: 1e6, Edges: 1e11, Regions: 3}
	one, each := Size(4, load, machine, nil), Size(5, load, machine, nil)
	require.InEpsilon(t, one.of(api).Cores/2, each.of(api).Cores, 0.25)
	require.Equal(t, one.part(cassandra, 0, 0, 0), each.part(cassandra, 0, 0, 0), "apart from the batches that instances form")
	require.InDelta(t, one.of(cassandra).Disk, each.of(cassandra).Disk, 0)
	require.Positive(t, each.of(mirrorMaker).Cores)
}

func TestALargeFleetCostsMoreForEachLike(t *testing.T) {
	small, large := Size(4, Load{Likes: 2e4, Regions: 1}, machine, nil), Size(4, Load{Likes: 2e7, Regions: 1}, machine, nil)
	perStatement := func(p Plan) float64 { return p.Load.Likes / (p.likeBatches(p.fleet()) + p.statements(p.fleet()).likes) }
	require.Greater(t, perStatement(small), 5.0)
	require.InDelta(t, 1, perStatement(large), 0.1)
	require.Greater(t, large.of(postgres).Cores, 2000*small.of(postgres).Cores)
	require.NotContains(t, strings.Join(small.Notes, " "), "change feed")
	require.Contains(t, strings.Join(large.Notes, " "), "One change feed cannot carry")

	for factor, fits := range map[float64]bool{1: true, 1.05: false} {
		require.Equal(t, fits, Size(4, Load{Likes: 2e7 * large.Share * factor, Regions: 1}, machine, nil).Services == 1)
	}
}

// The figures are those of one run of benchmarks/tiers at tier 4.
func TestLikesAmongFeedsPayForSmallBatches(t *testing.T) {
	costs := Table{
		"feed":    {4: {api: 248, postgres: 76, redis: 21}},
		"write":   {4: {api: 235, aggregator: 74, postgres: 97, redis: 83, kafka: 81, cassandra: 281}},
		LoneWrite: {4: {api: 818, aggregator: 204, postgres: 450, redis: 260, kafka: 374, cassandra: 782}},
		"has":     Shipped()["has"],
	}
	require.InEpsilon(t, 581, Predict(costs, 4, Load{Likes: 485, Reads: 2424}, 19500*time.Microsecond), 0.15, "mixed")
	require.InEpsilon(t, 851, Predict(costs, 4, Load{Likes: 1954}, 256*time.Second/1954), 0.02, "full batches add nothing")
}

func TestPacedWorkLeavesRoomOnSharedServers(t *testing.T) {
	p := Size(4, Load{Likes: 1e7, Reads: 2.5e6, Hot: 1e5, Edges: 5e11, Regions: 1}, Machine{Cores: 64, Memory: 256e9, Disk: 4e12}, nil)
	used := map[string]float64{}
	for _, c := range p.Ceilings {
		used[c.Name] = c.Used
	}
	require.InDelta(t, 0.4, used["cores of the first database for blocks, follows and polls"], 0.3)
	require.InDelta(t, 0.2, used["% of a Redis core for the log of changed counts"], 0.15)
}

func TestFiltersGetTheirOwnRedisIfOneClusterIsTooSmall(t *testing.T) {
	smaller := Size(4, designLoad(5e6, 1), large, nil)
	require.Zero(t, smaller.of(FilterRedis))

	apart := Size(4, designLoad(1.2e7, 1), large, nil)
	require.Contains(t, strings.Join(apart.Notes, " "), "Set redis.filter_addrs")
	together := apart
	together.filtersApart = false
	together.addParts()
	cache, filters := apart.of(redis), apart.of(FilterRedis)
	require.Positive(t, filters.Cores)
	require.InDelta(t, together.of(redis).Cores, cache.Cores+filters.Cores, 0.3, "work moves, and none vanishes")
	require.InEpsilon(t, together.of(redis).Memory, cache.Memory+filters.Memory, 0.001)
}
