package bloomfilter

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/longtest"
)

const fleetEdges, fleetSize = 97 * 160, 4

func holding(partitions ...int) func() []int { return func() []int { return partitions } }

// rangedEdges is one aggregator's client of the edge store.
type rangedEdges struct {
	store.Registers
	rows []store.SlotEdge
	read *int
}

func (r rangedEdges) Part(n, of int) store.Registers {
	r.rows = r.rows[len(r.rows)*n/of : len(r.rows)*(n+1)/of]
	return r
}

func (r rangedEdges) Scan(context.Context, []byte, int) ([]store.SlotEdge, []byte, error) {
	*r.read += len(r.rows)
	return r.rows, nil, nil
}

// fleet is a service without filters, and an aggregator for each of its partitions.
type fleet struct {
	*service
	builders [fleetSize]Builder
	read     [fleetSize]int
}

func newFleet(t *testing.T, cache store.BlockCache) *fleet {
	f := &fleet{service: start(t, 0, 400_000, 1<<20)} // a range needs several writes to a draft of this size
	f.commit(edges(0, fleetEdges), 0)
	f.filter.cfg.Layout, f.filter.cfg.Cache = shard.Layout{Partitions: fleetSize, Stripes: 2}, cache
	for n := range f.builders {
		f.builders[n] = f.builder
		f.builders[n].Registers = rangedEdges{rows: f.stored, read: &f.read[n]}
	}
	return f
}

// finish repeats a round of steps until all filters exist. No filter may ever lack an edge.
func (f *fleet) finish(round func()) {
	var keys int64
	for rounds := 0; keys == 0; rounds++ {
		require.Less(f.t, rounds, 200)
		round()
		require.Zero(f.t, f.absent(0, fleetEdges))
		keys, _ = f.builder.Size(f.t.Context())
	}
	require.EqualValues(f.t, fleetEdges, keys)
	require.Equal(f.t, 100, f.absent(fleetEdges, fleetEdges+100))
}

func TestAggregatorsShareARebuild(t *testing.T) {
	cache := new(Memory)
	f := newFleet(t, cache)
	f.finish(func() {
		var all errgroup.Group
		for n := range f.builders {
			all.Go(func() error { return f.builders[n].step(t.Context(), holding(n)) })
		}
		require.NoError(t, all.Wait())
	})
	require.Equal(t, slices.Repeat([]int{fleetEdges / fleetSize}, fleetSize), f.read[:])
	require.Len(t, cache.arrays[f.filter.name(1)+":draft"], 2, "the draft's memory is freed")
}

func TestASuccessorScansOnlyTheUnfinishedRanges(t *testing.T) {
	f := newFleet(t, new(Memory))
	for _, n := range []int{0, 1, 2, 3, 0} {
		require.NoError(t, f.builders[n].step(t.Context(), holding(n)))
	}
	f.finish(func() { require.NoError(t, f.builders[1].step(t.Context(), holding(0, 1, 2, 3))) })
	require.Equal(t, [fleetSize]int{fleetEdges / 4, fleetEdges / 2, 0, fleetEdges / 4}, f.read)
}

// forgetful is a cache that drops writes, evicts arrays and returns them to earlier states.
type forgetful struct {
	Memory
	rng    *rand.Rand
	states map[string][][]store.FilterBlock
}

func (c *forgetful) WriteBlocks(ctx context.Context, writes []store.BlockWrite) {
	if len(writes) == 0 {
		return
	}
	name := writes[0].Name
	c.states[name] = append(c.states[name], slices.Clone(c.arrays[name]))
	states := c.states[name]
	switch n := c.rng.IntN(40); {
	case n == 0:
		delete(c.arrays, name)
	case n < 4:
		c.arrays[name] = slices.Clone(states[max(0, len(states)-1-n)])
	case n > 6:
		c.Memory.WriteBlocks(ctx, writes)
	}
}

func TestARebuildSurvivesLostWritesAndChangingLeases(t *testing.T) {
	for run := range longtest.Pick[uint64](3, 100) {
		bubbletest.Run(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(longtest.Seed(), run))
			f := newFleet(t, &forgetful{rng: rng, states: map[string][][]store.FilterBlock{}})
			f.finish(func() {
				for n := range f.builders {
					require.NoError(t, f.builders[n].step(t.Context(), holding(rng.IntN(fleetSize))))
				}
			})
		})
	}
}
