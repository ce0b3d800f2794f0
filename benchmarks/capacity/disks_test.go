package capacity

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// withDisk returns the usual machine with another disk.
func withDisk(iops float64) Machine {
	m := machine
	m.IOPS = iops
	return m
}

func TestSlowerDisksNeedMoreDatabases(t *testing.T) {
	load := Load{Likes: 5000, Edges: 5e9, History: DefaultHistory, Regions: 1}
	fast := Lowest(load, withDisk(16_000), nil)
	require.Equal(t, 1, fast.Tier)
	require.Positive(t, fast.of(postgres).DiskWrites)

	slow := Lowest(load, withDisk(3000), nil)
	db := slow.of(postgres)
	require.Equal(t, 3, slow.Tier, "tier 2 takes no more likes")
	require.Contains(t, slow.Lower[1], "machines for disk operations")
	require.Greater(t, db.Machines, 1)
	require.LessOrEqual(t, db.diskOperations(), 3000*float64(db.Machines))
}

func TestMemoryIsUsedBeforeMachinesAreAdded(t *testing.T) {
	load := Load{Likes: 1000, Reads: 10_000, Edges: 1e8, History: DefaultHistory, Regions: 1}
	fast, slow := Size(1, load, withDisk(16_000), nil), Size(1, load, withDisk(3000), nil)
	require.Empty(t, slow.Exceeds)
	require.Greater(t, slow.of(postgres).Memory, fast.of(postgres).Memory)
	require.Zero(t, slow.of(postgres).DiskReads)
}

func TestSlowDisksAddCassandraNodes(t *testing.T) {
	load := Load{Likes: 50_000, Reads: 250_000, Edges: 5e10, History: DefaultHistory, Regions: 1}
	fast, slow := Size(4, load, withDisk(100_000), nil), Size(4, load, withDisk(3000), nil)
	require.Greater(t, slow.of(cassandra).Machines, fast.of(cassandra).Machines)
}
