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
func (a *Assembly) StartRegionWorkers(ctx context.Context, metrics *telemetry.Regions, removed func()) {
	var workers lifecycle.Stack
	workers.Go(ctx, "work between regions", func(ctx context.Context) {
		a.Stores.Regions.EachView(ctx, func(ctx context.Context, v *tier5.View) {
			if err := v.CheckRemoved(a.Config.Region); err != nil {
				a.log.Error("this instance is no longer ready; stop it", "error", err)
				removed()
				return
			}
			a.log.Info("regions", "all", v.Regions, "home", v.Home, "epoch", v.Epoch)
			a.workBetweenRegions(ctx, v, metrics)
		})
	})
	// Close only waits for the workers, so its error can be ignored.
	a.StopRegionWorkers = sync.OnceFunc(func() { _ = workers.Close(context.WithoutCancel(ctx), a.log) })
	a.opened.Push("work between regions", func(context.Context) error { a.StopRegionWorkers(); return nil })
}

func (a *Assembly) workBetweenRegions(ctx context.Context, v *tier5.View, metrics *telemetry.Regions) {
	monitor := a.monitor.Following(a.probes, tables.Map(v.Peers, func(p *tier5.Peer) string { return p.Name }))
	a.monitor = monitor
	var all sync.WaitGroup
	all.Go(func() { monitor.Run(ctx) })
	if a.Config.Has(config.RoleAggregator) {
		w := &regionsync.Workers{
			Own: a.Region(), Peers: v.Peers, Home: v.HomePeer, Probes: a.probes, Monitor: monitor, Publisher: a.Publisher(),
			Erasures: a.LocalErasures, EraseRate: a.Config.Erase.MaxRate, Leads: a.Leads, Metrics: metrics, Log: a.log,
		}
		w.Standby = func() bool {
			r := a.Migration()
			return r.Active() && r.Repartitions() && r.Side(r.Serving()).Topic != a.Config.Kafka.Topic
		}
		w.Publisher.Changes = &a.Changes
		all.Go(func() { w.Run(ctx) })
	}
	for retry.Sleep(ctx, 500*time.Millisecond) == nil {
		a.late.Store(strings.Join(monitor.Late(), ", "))
	}
	all.Wait()
	metrics.ForgetMirror()
}

// LateRegions lists the regions whose likes are not arriving.
func (a *Assembly) LateRegions() string {
	late, _ := a.late.Load().(string)
	return late
}
