package tiers

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"time"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/clock"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/tiers/tier3"
	"likectl/tiers/tier4"
	"likectl/tiers/tier5"
)

// startCounting implements [tier5.Stores.StartCounting]. A region that has never served has nothing in its cache, so the
// aggregator needs none. The servers build the Bloom filters later.
func (s Stores) startCounting(ctx context.Context, cfg config.Config, c tier5.Counting) (stop func(context.Context) error, err error) {
	unopened := &Tier{cfg: cfg, stores: s}
	if err := unopened.checkPlacement(ctx, false); err != nil {
		return nil, err
	}
	clk := clock.NewUnheld()
	if err := clk.Measure(ctx, s.Databases[0].Now); err != nil {
		return nil, err
	}
	b := tier3.Backends{
		Slots: s.Ledgers("").Slots, Topic: cfg.Kafka.Topic, Stripes: cfg.Layout().Stripes, Log: c.Log, Clock: clk,
		Cache: noCache{}, Recents: noCache{}, Heartbeats: noCache{},
	}
	var opened lifecycle.Stack
	stop = func(ctx context.Context) error { return opened.Close(ctx, slog.New(slog.DiscardHandler)) }
	for n := range s.Databases {
		ledger := s.newLedger(n, tier4.LedgerConfig{Topic: b.Topic, Layout: cfg.Layout()})
		opened.Push("ledger", ledger.Close)
		width := batch.NewTimedWidth(cfg.Lanes(), tier3.LaneTime, func() bool { return false })
		b.Databases = append(b.Databases, tier3.Database{Store: joiningLedger{ledger, c.Allowed}, Width: width})
	}
	limits := tier3.AggregatorConfig{
		Member: "join-" + rand.Text(), LeaseTTL: cfg.Aggregate.Life, Lanes: cfg.Lanes(), MaxEvents: cfg.Aggregate.MaxEvents, Remembered: cfg.Events.Retention,
	}
	aggregator, err := tier3.StartAggregator(b, s.Dead, limits, reportingTo(c.Failed)) //nolint:contextcheck // the aggregator runs until stop
	if err != nil {
		return nil, errors.Join(err, stop(ctx))
	}
	opened.Push("aggregator", aggregator.Close)
	return stop, nil
}

// reportingTo returns hooks that pass an aggregator's errors to failed.
func reportingTo(failed func(error)) tier3.AggregatorHooks {
	report := func(err error) {
		if err != nil {
			failed(err)
		}
	}
	return tier3.AggregatorHooks{
		Leased:     func(_, _ int, err error) { report(err) },
		Window:     func(_ int, _ tier3.WindowStats, _ time.Duration, err error) { report(err) },
		ReadFailed: func(_, _ int, err error) { report(err) },
	}
}

// joiningLedger grants leases only while [tier5.Counting.Allowed] says so.
type joiningLedger struct {
	*tier4.Ledger
	allowed func(context.Context) (bool, error)
}

// Lease asks again afterwards, so that whoever withdraws the permission can wait until no lease is left.
func (l joiningLedger) Lease(ctx context.Context, ask store.LeaseAsk) ([]store.PartitionLease, error) {
	allowed, err := l.allowed(ctx)
	var shares []store.PartitionLease
	if err == nil && allowed {
		shares, err = l.Ledger.Lease(ctx, ask)
	}
	if err == nil && allowed {
		allowed, err = l.allowed(ctx)
	}
	if err != nil {
		return nil, err
	}
	if !allowed {
		return nil, l.Leave(ctx, ask.Topic, ask.Member)
	}
	return shares, nil
}

// noCache is a cache that stays empty.
type noCache struct{}

func (noCache) Get(_ context.Context, _ []store.CacheKey, out []store.CacheEntry) { clear(out) }
func (noCache) TakeLeases(_ context.Context, _ store.LeaseID, _ []store.CacheKey, out []error) {
	clear(out)
}
func (noCache) Drop(_ context.Context, _ []store.CacheKey, out []error) { clear(out) }
func (noCache) Heartbeat(context.Context, []store.Heartbeat) error      { return nil }
func (noCache) Heartbeats(context.Context) ([]store.Heartbeat, error)   { return nil, nil }

func (noCache) Put(_ context.Context, _ store.LeaseID, _ []store.CacheKey, _ []store.CacheValue, out []error) {
	clear(out)
}

func (noCache) Note(_ context.Context, _ []store.CacheKey, _ []store.CacheValue, out []error) {
	clear(out)
}
