package service

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"likectl/cmd/internal/service/backends"
	"likectl/migrate/tiermove"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/kafka/mirror"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// regional holds the parts that a [Assembly] has at tier 5 only.
type regional struct {
	probes tiers.Log
	peers  backends.Peers
	global store.GlobalCounts // nil if no global counter store is configured
	// StopRegionWorkers is nil until [Assembly.StartRegionWorkers] is called.
	StopRegionWorkers func()
	monitor           *mirror.Monitor // only the region workers use this field
	// late is a string that lists the regions whose likes are not arriving.
	late atomic.Value
	// embedded is set if all regions run in this process.
	embedded atomic.Pointer[embeddedRegions]
}

// openOther implements [tiermove.Tier.OpenRegion]. Opening a region with [tiermove.WithLog] also registers this
// service's secret there.
func (a *Assembly) openOther(ctx context.Context, cfg config.Config, stores tiermove.RegionStores) (*tier5.Stores, func(), error) {
	if running := a.embeddedTier(cfg.Region); running != nil {
		return running.Region(), func() {}, nil
	}
	if cfg.Embedded {
		if err := copySecret(cfg.Data, a.Secret); err != nil {
			return nil, nil, err
		}
	}
	r, err := OpenStores(ctx, cfg, stores, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, nil, err
	}
	release := func() { _ = r.Close(context.WithoutCancel(ctx)) } // all writes are committed, so a close error loses nothing
	if stores == tiermove.WithLog {
		err = r.AddDeadLetters(ctx)
	}
	if err == nil && stores == tiermove.WithLog && a.Secret != nil && !cfg.Embedded {
		err = r.shared.ClaimSecret(ctx, datadir.Fingerprint(a.Secret), false)
	}
	if err != nil {
		release()
		return nil, nil, fmt.Errorf("region %s: %w", cfg.Region, err)
	}
	return r.Region(), release, nil
}

// AddDeadLetters opens or creates the dead-letter topic, which is needed to apply the log. The log must be open.
func (a *Assembly) AddDeadLetters(ctx context.Context) (err error) {
	if a.Stores.Dead != nil {
		return nil
	}
	c := a.kafka
	c.Topic = a.Config.Kafka.DeadLetterTopic
	a.Stores.Dead, err = a.opener().Topic(ctx, c)
	return err
}

// openProbes opens the topic of heartbeats, after openLog.
func (a *Assembly) openProbes(ctx context.Context) (err error) {
	a.probes, err = a.opener().Topic(ctx, mirror.Probes(a.kafka))
	return err
}

// RegionNames returns the service's regions, home first.
func (a *Assembly) RegionNames() []string {
	if a.Stores.Regions == nil {
		return []string{}
	}
	v := a.Stores.Regions.View()
	return append([]string{v.Home}, slices.DeleteFunc(slices.Clone(v.Regions), func(name string) bool { return name == v.Home })...)
}

// followTopology keeps the tier's view of the regions current until it closes.
func (a *Assembly) followTopology(ctx context.Context) error {
	regions, consult := a.Stores.Regions, !a.Config.Embedded && a.Stores.Answered()
	err := a.WhenAnswered(ctx, func(ctx context.Context) error { return regions.Start(ctx, consult, a.options.Serve) })
	if home := regions.View().Home; err == nil && a.options.Serve && !slices.Contains(a.Config.RegionNames(), home) {
		a.log.Warn("the configuration lacks the home region, and does not change it; if that region is lost, run `likectl regions promote NAME --lost`", "home", home)
	}
	a.opened.Go(ctx, "topology", func(ctx context.Context) { regions.Run(ctx, a.options.Serve && a.Config.Has(config.RoleAggregator)) })
	return usageerr.Mark(err)
}
