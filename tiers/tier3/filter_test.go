package tier3_test

import (
	"context"
	"log/slog"
	"maps"
	"slices"

	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier3"
	"likectl/tiers/tier4"
	"likectl/tiers/tier4/bloomfilter"
)

// The real Bloom filters in the simulation of tier 4.

const filterTorn variant = "a filter's header survives a failover that its bits do not"

// blockCache keeps every state of each array, so that a failover can bring back any of them.
type blockCache struct{ *node }

// state returns an array, header first, after any fault that strikes now.
func (c blockCache) state(name string, evict, failover bool) []store.FilterBlock {
	states := c.split.arrays[name]
	switch {
	case len(states) == 0 || evict:
		delete(c.split.arrays, name)
		return nil
	case failover:
		old := slices.Clone(states[(len(states)-1)/2])
		if c.broken == filterTorn {
			old[0] = states[len(states)-1][0]
		}
		states = append(states, old)
		c.split.arrays[name] = states
	}
	return slices.Clone(states[len(states)-1])
}

func (c blockCache) ReadBlocks(_ context.Context, reads []store.BlockRead) {
	for i, r := range reads {
		var a []store.FilterBlock
		evict, failover := c.On("evict") && c.Chance("get", .02), c.On("failover") && c.Chance("get", .1)
		if reads[i].Err = c.Ask("get", func(*simtest.Master) { a = c.state(r.Name, evict, failover) }); reads[i].Err != nil || a == nil {
			continue
		}
		reads[i].Header = a[0]
		for _, at := range r.At {
			reads[i].Blocks = append(reads[i].Blocks, a[1+int(at)%(len(a)-1)])
		}
	}
}

func (c blockCache) WriteBlocks(_ context.Context, writes []store.BlockWrite) {
	for _, w := range writes {
		_ = c.Ask("put", func(*simtest.Master) {
			if a := c.state(w.Name, false, false); a != nil && a[0] == w.Old {
				a[0] = w.Header
				for at, b := range w.Blocks {
					a[1+at] = *b
				}
				c.split.arrays[w.Name] = append(c.split.arrays[w.Name], a)
			}
		})
	}
}

func (c blockCache) PutBlocks(_ context.Context, name string, header store.FilterBlock, blocks []store.FilterBlock) error {
	return c.Ask("put", func(*simtest.Master) {
		c.split.arrays[name] = append(c.split.arrays[name], append([]store.FilterBlock{header}, blocks...))
	})
}

func (r registers) Scan(ctx context.Context, _ []byte, _ int) (rs []store.SlotEdge, _ []byte, err error) {
	err = r.step(ctx, r.split.cassandra, "read", func() error {
		for e := range maps.Keys(r.split.cassandra.edges) {
			rs = append(rs, store.SlotEdge{Edge: e})
		}
		return nil
	})
	return rs, nil, err
}

// buildFilters runs an aggregator's builder until the context ends.
func (k *node) buildFilters(ctx context.Context, databases []tier3.Database) {
	first, ok := databases[0].Store.(*tier4.Ledger)
	if !ok {
		return
	}
	b := bloomfilter.Builder{
		Slots: func() *shard.Map { return &k.slots }, Registers: registers{node: k}, MinKeys: 200, MaxBytes: 1 << 10,
		Estimate: func(context.Context) (int64, error) { return 0, nil }, Log: slog.New(slog.DiscardHandler),
	}
	for _, c := range databases {
		b.Databases = append(b.Databases, c.Store.(bloomfilter.Database)) //nolint:forcetypeassert // like the first
	}
	b.Run(ctx, first.Held)
}
