package tiers

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/tier3"
	"likectl/tiers/tier4"
	"likectl/tiers/tier4/bloomfilter"
	"likectl/tiers/tier4/hotitems"
)

// From tier 4 on the edges are in Cassandra, and the log has stripes.

// striped holds a tier's ledgers and their detectors of hot items.
type striped struct {
	*tier4.Store
	stripes   int
	ledgers   []*tier4.Ledger
	detectors []*hotitems.Detector
}

// startTier4 starts the components for the configured roles, or the write path of a command.
func (t *Tier) startTier4(ctx context.Context, o Options) error {
	if err := t.cfg.Layout().Check(); err != nil { // a migration's target has not been validated for this tier
		return err
	}
	if !o.Serve {
		return t.startCommand(ctx, o.Hooks)
	}

	b, done, err := t.logBackends(ctx)
	if err != nil {
		return err
	}
	if err := t.spread(ctx, &b); err != nil {
		return err
	}

	// Combine each database with the edge store and its Bloom filters.
	c := tier4.LedgerConfig{Looked: o.Hooks.Looked, Alone: func() bool { return t.role.is(Alone) }}
	if c.Breaker, err = t.guardRegisters(ctx); err != nil {
		return err
	}
	filters, err := t.filterConfig(&b)
	if err != nil {
		return err
	}
	s := t.split(&b, c, filters, o.Hooks)
	if t.cfg.Filter.Enabled {
		t.buildFilters(ctx, s)
	}
	t.startRecounters(ctx, s.Store, &b)

	if t.cfg.Has(config.RoleAggregator) {
		if err := t.startAggregator(ctx, b, probed(o.Hooks.Aggregator, done), o.Hooks.Forgot); err != nil {
			return err
		}
		for _, d := range s.detectors {
			t.opened.Go(ctx, "hot items", d.Run)
		}
		t.Sharded = s.count
		t.recoverMoves(ctx, s.ledgers[0].Leads)
	}
	return t.startInstance(ctx, b, t.contract(), o.Hooks.ofInstance())
}

func (t *Tier) guardRegisters(ctx context.Context) (*breaker.Backend, error) {
	policy, statement := breaker.CassandraPolicy(), t.cfg.Cassandra.Timeout
	// Give the health probe a long timeout, because it can queue behind the aggregator's statements.
	policy.Timeout, policy.ProbeTimeout = max(policy.Timeout, statement), statement/2
	guard, err := t.guard(breaker.BackendConfig{
		Name: "cassandra", Role: breaker.Edges, Policy: policy, Probe: t.stores.Registers.Ping,
		Means: "likes wait in the log and are counted when it is back; counts are not updated; has_liked answers from recent likes and the filter, " +
			"and 503 where neither knows; lists answer 503",
	})
	if err == nil && t.stores.RegistersFound {
		markHealthy(ctx, guard)
	}
	return guard, err
}

// filterConfig says where the Bloom filters are. It adds a circuit breaker if they have their own Redis.
func (t *Tier) filterConfig(b *tier3.Backends) (c bloomfilter.Config, err error) {
	c = bloomfilter.Config{Topic: b.Topic, Layout: t.cfg.Layout(), Log: b.Log, Cache: t.stores.Cache, Breaker: b.CacheBreaker}
	switch own := t.stores.Filters; {
	case t.stores.Engine == SQLite:
		c.Cache = new(bloomfilter.Memory)
	case own != nil:
		c.Cache = own
		c.Breaker, err = t.guardRedis(own, breaker.BackendConfig{
			Name: "redis-filters", Role: breaker.Filters,
			Means:     "every like and uncached has_liked reads Cassandra; nothing is lost",
			NodeMeans: "the master with this slot does not answer, so the likes of its filters read Cassandra; nothing is lost",
		})
	}
	return c, err
}

// buildFilters lets an aggregator do its share of maintaining the Bloom filters.
func (t *Tier) buildFilters(ctx context.Context, s *striped) {
	b := &bloomfilter.Builder{
		Slots: s.Slots, Registers: t.stores.Registers, MinKeys: int64(t.cfg.Filter.MinKeys), MaxBytes: int64(t.cfg.Filter.MaxBytes), Log: t.log,
		Estimate:  func(ctx context.Context) (int64, error) { return s.EstimateEdges(ctx, 0) },
		ShareFrom: 2_000_000, // a smaller scan takes only seconds, so one aggregator does it
	}
	for _, l := range s.ledgers {
		b.Databases = append(b.Databases, l)
	}
	t.FilterSize = func() (keys, bytes int64) { return b.Size(context.WithoutCancel(ctx)) }
	if t.cfg.Has(config.RoleAggregator) {
		t.opened.Go(ctx, "Bloom filters", func(ctx context.Context) { b.Run(ctx, s.ledgers[0].Held) })
	}
}

// split combines each database with the edge store, and replaces the databases with the resulting ledgers.
func (t *Tier) split(b *tier3.Backends, c tier4.LedgerConfig, filters bloomfilter.Config, hooks Hooks) *striped {
	h := t.cfg.Hot
	c.Topic = b.Topic
	c.Layout = t.cfg.Layout()
	b.ReadTimeout = t.cfg.Cassandra.Timeout

	s := &striped{stripes: c.Layout.Stripes}
	for i, db := range t.stores.Databases {
		if t.cfg.Filter.Enabled && c.Breaker != nil { // CLI commands have no breaker, so a hung Redis would block them
			c.Filter = bloomfilter.New(i, filters)
		}
		if t.cfg.Has(config.RoleAggregator) && c.Breaker != nil { // a command runs no detector
			d := hotitems.New(db, hotitems.Config{
				Rule:   hotitems.Rule{Threshold: float64(h.Threshold), Window: h.Window, Predict: h.Predict, FoldBelow: float64(h.FoldBelow), FoldAfter: h.FoldAfter},
				Layout: c.Layout, Log: t.log, Changed: hooks.Resharded,
			})
			c.Observer = t.observed(d)
			s.detectors = append(s.detectors, d)
		}

		l := t.stores.newLedger(i, c)
		t.opened.Push("ledger", l.Close)
		s.ledgers = append(s.ledgers, l)
		b.Databases[i].Sets = l
		b.Databases[i].Store = l
		b.Databases[i].EdgeStore = l
		b.Databases[i].Breaker = tier4.DatabaseBreaker{Breaker: breaker.OrTrusted(b.Databases[i].Breaker)}
	}

	s.Store = tier4.Join(t.databases(), s.ledgers, t.stores.Slots, b.Log)
	if b.Follow != nil {
		s.Follow(b.Follow)
	}

	t.Store = s.Store
	t.Flush = s.Flush
	t.Shards = s
	t.Ledgers.Stripes = s.stripes
	for i, l := range s.ledgers {
		t.Ledgers.Databases[i] = struct {
			store.Ledger
			store.EventLedger
			edgeReader
			*tier4.Store
		}{l, l, l, s.Store}
	}
	return s
}

type edgeReader interface {
	StoredEdges(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []store.EdgeAt) error
}

func (s *striped) count() (n int) {
	for _, d := range s.detectors {
		n += d.Sharded()
	}
	return n
}

// Sharded implements [hot.Shards].
func (s *striped) Sharded(ctx context.Context) (all []store.Shape, err error) {
	for _, l := range s.ledgers {
		some, err := l.ShardedCounts(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, slices.DeleteFunc(some, func(c store.Shape) bool { return s.Of(c.Item) != l })...)
	}
	return all, nil
}

// Reshard implements [hot.Shards].
func (s *striped) Reshard(ctx context.Context, k store.Key, sharded bool) (bool, error) {
	if err := (likes.Edge{Counter: k.Counter, Item: k.Item, User: 1}).Validate(); err != nil {
		return false, err
	}
	if sharded {
		return hotitems.Promote(ctx, s.Of(k.Item), k, s.stripes, hotitems.ByHand, 0)
	}
	return hotitems.Fold(ctx, s.Of(k.Item), k, time.Now().AddDate(1, 0, 0))
}
