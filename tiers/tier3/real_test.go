package tier3_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier3"
)

// localFresh is the simulation's in-process cache TTL.
const nearFresh = time.Second

// startReal starts a real instance on a simulated node.
func startReal(t *testing.T, k *node, c *clock.Clock, sp *simtest.Spool) *tier3.Service {
	sp.Use(k.Node)
	b := tier3.Backends{
		Slots: k.slots, Topic: "likes", Stripes: k.layout().Stripes, Log: queue{k}, Cache: k.countCache(), Recents: recents{simtest.Recents{Node: k.Node}, k}, Heartbeats: heartbeats{k}, Clock: c,
		CacheBreaker: &simtest.Breaker{Limit: time.Minute}, LogBreaker: breaker.Trusted{}, SetCache: k.setCache(), SetSlot: k.setSlot, Brokers: queue{k},
		SpreadEvents: func() bool { return k.N == 0 || k.Seed%2 == 0 },
	}
	for _, db := range k.dbs {
		of := k.cluster(db)
		of.ReadWidth = k.Width(4)
		b.Databases = append(b.Databases, of)
	}
	small := batch.Config{Lanes: 1, MaxBatch: 64, MaxQueue: 1024, FlushTimeout: 5 * time.Second}
	cfg := tier3.Config{Read: small, Append: small, LocalCounters: 1000, LocalBytes: 1 << 20}
	if !k.On("burst") { // its judge expects likes in the lane of the crowd's read
		cfg.Read.Lanes = 2
	}
	omit := k.broken.omit()
	omit.Demand = k.sets
	s, err := tier3.StartWithout(b, tier3.Own{Spool: sp}, tier3Contract, cfg, omit)
	require.NoError(t, err)
	return s
}

var tier3Contract = likes.Contract{Tier: 3, CountStaleness: 3 * time.Second, EdgeStaleness: 3 * time.Second}
