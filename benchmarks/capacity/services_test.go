package capacity

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSeveralServicesCarryWhatOneCannot(t *testing.T) {
	load := designLoad(1e8, 3)
	load.Edges = 1e13
	p := Lowest(load, large, nil)
	n, each := float64(p.Services), p.Each
	require.Greater(t, n, 10.0)
	require.Empty(t, each.Exceeds)
	require.NotEmpty(t, p.oneOf(p.Services-1).Exceeds, "fewer would not do")
	require.Len(t, each.Jobs, len(p.Jobs))

	require.InDelta(t, load.Edges/n, each.Load.Edges, 1)
	require.InDelta(t, load.Hot, each.Load.Hot, 0, "an item is not divided")
	require.Greater(t, each.Load.Likes, load.Likes/n)
	require.Greater(t, each.Load.Reads, 5*load.Reads/n, "a feed goes to most services")
	require.InEpsilon(t, p.wholeFeeds()/n, each.wholeFeeds(), 0.001, "each item is read once")
	require.Greater(t, each.visits(), 5*p.visits()/n, "a visitor reaches all services")
}

func TestNoNumberOfServicesDividesAnItem(t *testing.T) {
	// The item is within the limit of its shards, but its likes need more than the one database of tier 1.
	p := Size(1, Load{Likes: 20_000, Hot: 20_000, Regions: 1}, Machine{Cores: 1, Memory: 64e9, Disk: 4e12}, nil)
	require.Zero(t, p.Services)
	require.Nil(t, p.Each)
}

func TestEveryServiceReadsTheBlocksOfAllVisitors(t *testing.T) {
	load := Load{Likes: 1e8, Hot: 1e6, Edges: 1e13, Regions: 1}
	p := Lowest(load, machine, nil)
	require.Zero(t, p.Services)
	require.Equal(t, "cores of the first database for blocks, follows and polls", p.oneOf(128).Ceilings[0].Name)

	p = Fit(load, machine, nil)
	require.Greater(t, p.Services, 1)
	require.Contains(t, p.Notes[0], "This needs machines with 64 cores")
}

func TestLargerMachinesMeanFewerServices(t *testing.T) {
	load := designLoad(5e7, 3)
	small, best := Lowest(load, machine, nil), Fit(load, machine, nil)
	require.Less(t, best.Services, small.Services)
	require.Greater(t, best.Each.Machine.Cores, machine.Cores)
	require.Contains(t, best.Each.Notes[0], "With machines of 16 cores")
}
