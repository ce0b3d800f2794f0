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
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// StartWorkers starts the mirror's monitor and, in an aggregator, the [regionsync.Workers]. Both restart
// whenever the topology changes. The callback runs if this region is removed from the service.
func (r *Regions) StartWorkers(ctx context.Context, tier *tiers.Tier, m *Migration, metrics *telemetry.Regions, removed func()) {
	var workers lifecycle.Stack
	workers.Go(ctx, "work between regions", func(ctx context.Context) {
		r.stores.Regions.EachView(ctx, func(ctx context.Context, v *tier5.View) {
			if err := v.CheckRemoved(r.config.Region); err != nil {
				r.log.Error("this instance is no longer ready; stop it", "error", err)
				removed()
				return
			}
			r.log.Info("regions", "all", v.Regions, "home", v.Home, "epoch", v.Epoch)
			r.workBetweenRegions(ctx, tier, m, v, metrics)
		})
	})
	// Close only waits for the workers, so its error can be ignored.
	r.StopWorkers = sync.OnceFunc(func() { _ = workers.Close(context.WithoutCancel(ctx), r.log) })
	r.opened.Push("work between regions", func(context.Context) error { r.StopWorkers(); return nil })
}

func (r *Regions) workBetweenRegions(ctx context.Context, tier *tiers.Tier, m *Migration, v *tier5.View, metrics *telemetry.Regions) {
	monitor := r.monitor.Following(r.probes, tables.Map(v.Peers, func(p *tier5.Peer) string { return p.Name }))
	r.monitor = monitor
	var all sync.WaitGroup
	all.Go(func() { monitor.Run(ctx) })
	if r.config.Has(config.RoleAggregator) {
		w := &regionsync.Workers{
			Own: r.own(), Peers: v.Peers, Home: v.HomePeer, Probes: r.probes, Monitor: monitor, Publisher: r.Publisher(),
			Erasures: tier.LocalErasures, EraseRate: r.config.Erase.MaxRate, Leads: tier.Leads, Metrics: metrics, Log: r.log,
		}
		w.Standby = func() bool {
			record := m.Current()
			return record.Active() && record.Repartitions() && record.Side(record.Serving()).Topic != r.config.Kafka.Topic
		}
		w.Publisher.Changes = &tier.Changes
		all.Go(func() { w.Run(ctx) })
	}
	for retry.Sleep(ctx, 500*time.Millisecond) == nil {
		r.late.Store(strings.Join(monitor.Late(), ", "))
	}
	all.Wait()
	metrics.ForgetMirror()
}

// Late lists the regions whose likes are not arriving.
func (r *Regions) Late() string {
	late, _ := r.late.Load().(string)
	return late
}
