package app

import (
	"context"
	"strings"
	"sync"
	"time"

	"likectl/migrate/regionsync"
	"likectl/pkg/config"
	"likectl/pkg/lifecycle"
	"likectl/pkg/retry"
	"likectl/pkg/store/tables"
	"likectl/pkg/telemetry"
	"likectl/tiers/tier5"
)

// startRegion starts the background work of a stack of tier 5.
func (s *stack) startRegion(ctx context.Context) error {
	t := s.tier
	if !t.cfg.Needs().Regions {
		return nil
	}
	if s.host.regionMetrics == nil {
		s.host.regionMetrics = s.metrics.Regions()
	}
	t.startRegionWorkers(ctx, s.host.regionMetrics, s.health.Stopping)
	if !t.cfg.Embedded || t.cfg.Region != t.cfg.Home() {
		return nil
	}
	return t.startEmbedded(ctx, s.Server)
}

// startRegionWorkers watches the mirror and, in an aggregator, does the work between regions. Both
// restart whenever the topology changes. removed is called if the service drops this region.
func (t *Tier) startRegionWorkers(ctx context.Context, metrics *telemetry.Regions, removed func()) {
	var workers lifecycle.Stack
	workers.Go(ctx, "work between regions", func(ctx context.Context) {
		t.stores.Regions.EachView(ctx, func(ctx context.Context, v *tier5.View) {
			if err := v.CheckRemoved(t.cfg.Region); err != nil {
				t.log.Error("this instance is no longer ready; stop it", "error", err)
				removed()
				return
			}
			t.log.Info("regions", "all", v.Regions, "home", v.Home, "epoch", v.Epoch)
			t.workBetweenRegions(ctx, v, metrics)
		})
	})
	t.stopRegionWorkers = sync.OnceFunc(func() { _ = workers.Close(context.WithoutCancel(ctx), t.log) }) // it only waits
	t.opened.Push("work between regions", func(context.Context) error { t.stopRegionWorkers(); return nil })
}

func (t *Tier) workBetweenRegions(ctx context.Context, v *tier5.View, metrics *telemetry.Regions) {
	monitor := t.monitor.Following(t.probes, tables.Map(v.Peers, func(p *tier5.Peer) string { return p.Name }))
	t.monitor = monitor
	var all sync.WaitGroup
	all.Go(func() { monitor.Run(ctx) })
	if t.cfg.Has(config.RoleAggregator) {
		w := &regionsync.Workers{
			Own: t.stores.Region(t.cfg), Peers: v.Peers, Home: v.HomePeer, Probes: t.probes, Monitor: monitor, Publisher: t.publisher(t.cfg),
			Erasures: t.LocalErasures, EraseRate: t.cfg.Erase.MaxRate, Leads: t.Leads, Metrics: metrics, Log: t.log,
		}
		w.Publisher.Changes = &t.Changes
		all.Go(func() { w.Run(ctx) })
	}
	for retry.Sleep(ctx, 500*time.Millisecond) == nil {
		t.late.Store(strings.Join(monitor.Late(), ", "))
	}
	all.Wait()
	metrics.ForgetMirror()
}

func (t *Tier) lateRegions() string {
	late, _ := t.late.Load().(string)
	return late
}

// warmUp keeps an instance unready until its newly joined region has caught up and the Bloom filter is built.
func (s *stack) warmUp(ctx context.Context) {
	t := s.tier
	uncounted := func(ctx context.Context) (int64, error) {
		ctx, cancel := context.WithTimeout(ctx, warmUp)
		defer cancel()
		return regionsync.Uncounted(ctx, t.stores.Region(t.cfg))
	}
	left, _ := uncounted(ctx) // a backend that is down shows in the mode
	if left == 0 {
		return
	}
	s.health.Warming(true)
	s.log.Info("not ready until this region's aggregators have counted what it was given on joining", "records", left)
	s.opened.Go(ctx, "warming up", func(ctx context.Context) {
		for retry.Sleep(ctx, 200*time.Millisecond) == nil {
			if left, err := uncounted(ctx); left > 0 || err != nil {
				continue
			}
			if t.FilterSize != nil {
				if _, bytes := t.FilterSize(); bytes == 0 {
					continue
				}
			}
			s.health.Warming(false)
			return
		}
	})
}
