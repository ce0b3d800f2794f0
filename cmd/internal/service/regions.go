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

// regional holds the parts that a [Tier] has at tier 5 only.
type regional struct {
	probes tiers.Log
	peers  backends.Peers
	global store.GlobalCounts // nil if no global counter store is configured
	// StopRegionWorkers is nil until [Tier.StartRegionWorkers] is called.
	StopRegionWorkers func()
	monitor           *mirror.Monitor // only the region workers use this field
	// late is a string that lists the regions whose likes are not arriving.
	late atomic.Value
	// embedded is set if all regions run in this process.
	embedded atomic.Pointer[embeddedRegions]
}

// openOther implements [tiermove.Tier.OpenRegion]. Opening a region with [tiermove.WithLog] also registers this
// service's secret there.
func (t *Tier) openOther(ctx context.Context, cfg config.Config, stores tiermove.RegionStores) (*tier5.Stores, func(), error) {
	if running := t.embeddedTier(cfg.Region); running != nil {
		return running.Region(), func() {}, nil
	}
	if cfg.Embedded {
		if err := copySecret(cfg.Data, t.Secret); err != nil {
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
	if err == nil && stores == tiermove.WithLog && t.Secret != nil && !cfg.Embedded {
		err = r.shared.ClaimSecret(ctx, datadir.Fingerprint(t.Secret), false)
	}
	if err != nil {
		release()
		return nil, nil, fmt.Errorf("region %s: %w", cfg.Region, err)
	}
	return r.Region(), release, nil
}

// AddDeadLetters opens or creates the dead-letter topic, which is needed to apply the log. The log must be open.
func (t *Tier) AddDeadLetters(ctx context.Context) (err error) {
	if t.Stores.Dead != nil {
		return nil
	}
	c := t.kafka
	c.Topic = t.Config.Kafka.DeadLetterTopic
	t.Stores.Dead, err = t.opener().Topic(ctx, c)
	return err
}

// openProbes opens the topic of heartbeats, after openLog.
func (t *Tier) openProbes(ctx context.Context) (err error) {
	t.probes, err = t.opener().Topic(ctx, mirror.Probes(t.kafka))
	return err
}

// RegionNames returns the service's regions, home first.
func (t *Tier) RegionNames() []string {
	if t.Stores.Regions == nil {
		return []string{}
	}
	v := t.Stores.Regions.View()
	return append([]string{v.Home}, slices.DeleteFunc(slices.Clone(v.Regions), func(name string) bool { return name == v.Home })...)
}

// followTopology keeps the tier's view of the regions current until it closes.
func (t *Tier) followTopology(ctx context.Context) error {
	regions, consult := t.Stores.Regions, !t.Config.Embedded && t.Stores.Answered()
	err := t.WhenAnswered(ctx, func(ctx context.Context) error { return regions.Start(ctx, consult, t.options.Serve) })
	if home := regions.View().Home; err == nil && t.options.Serve && !slices.Contains(t.Config.RegionNames(), home) {
		t.log.Warn("the configuration lacks the home region, and does not change it; if that region is lost, run `likectl regions promote NAME --lost`", "home", home)
	}
	t.opened.Go(ctx, "topology", func(ctx context.Context) { regions.Run(ctx, t.options.Serve && t.Config.Has(config.RoleAggregator)) })
	return usageerr.Mark(err)
}
