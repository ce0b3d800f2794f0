package service

import (
	"context"
	"strings"
	"sync"
	"time"

	"likectl/migrate/regionsync"
	"likectl/pkg/api/telemetry"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// StartRegionWorkers starts the mirror's monitor and, in an aggregator, the [regionsync.Workers]. Both restart
// whenever the topology changes. The callback runs if this region is removed from the service.
func (t *Tier) StartRegionWorkers(ctx context.Context, metrics *telemetry.Regions, removed func()) {
	var workers lifecycle.Stack
	workers.Go(ctx, "work between regions", func(ctx context.Context) {
		t.Stores.Regions.EachView(ctx, func(ctx context.Context, v *tier5.View) {
			if err := v.CheckRemoved(t.Config.Region); err != nil {
				t.log.Error("this instance is no longer ready; stop it", "error", err)
				removed()
				return
			}
			t.log.Info("regions", "all", v.Regions, "home", v.Home, "epoch", v.Epoch)
			t.workBetweenRegions(ctx, v, metrics)
		})
	})
	// Close only waits for the workers, so its error can be ignored.
	t.StopRegionWorkers = sync.OnceFunc(func() { _ = workers.Close(context.WithoutCancel(ctx), t.log) })
	t.opened.Push("work between regions", func(context.Context) error { t.StopRegionWorkers(); return nil })
}

func (t *Tier) workBetweenRegions(ctx context.Context, v *tier5.View, metrics *telemetry.Regions) {
	monitor := t.monitor.Following(t.probes, tables.Map(v.Peers, func(p *tier5.Peer) string { return p.Name }))
	t.monitor = monitor
	var all sync.WaitGroup
	all.Go(func() { monitor.Run(ctx) })
	if t.Config.Has(config.RoleAggregator) {
		w := &regionsync.Workers{
			Own: t.Region(), Peers: v.Peers, Home: v.HomePeer, Probes: t.probes, Monitor: monitor, Publisher: t.Publisher(),
			Erasures: t.LocalErasures, EraseRate: t.Config.Erase.MaxRate, Leads: t.Leads, Metrics: metrics, Log: t.log,
		}
		w.Standby = func() bool {
			r := t.Migration()
			return r.Active() && r.Repartitions() && r.Side(r.Serving()).Topic != t.Config.Kafka.Topic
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

// LateRegions lists the regions whose likes are not arriving.
func (t *Tier) LateRegions() string {
	late, _ := t.late.Load().(string)
	return late
}
