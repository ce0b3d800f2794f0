package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/global"
	"likectl/pkg/mirror"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// regional holds the parts that a [Tier] has at tier 5 only.
type regional struct {
	probes tiers.Log
	global global.Store // may be nil
	// stopRegionWorkers is nil in a process that runs none.
	stopRegionWorkers func()
	monitor           *mirror.Monitor // belongs to the workers
	// late is a string that lists the regions whose likes are not arriving.
	late atomic.Value
	// embedded is set if all regions run in this process.
	embedded atomic.Pointer[embeddedRegions]
}

// Region is the stores of one region of tier 5, without a tier over them.
type Region struct {
	*tier5.Stores
	t *Tier
}

// OpenRegion opens the databases of the configuration's region. If whole is set, it also opens the log
// and the edge store, and creates missing topics.
func OpenRegion(ctx context.Context, cfg config.Config, whole bool) (*Region, error) {
	return openRegion(ctx, cfg, whole, Quiet())
}

func openRegion(ctx context.Context, cfg config.Config, whole bool, log *slog.Logger) (*Region, error) {
	t := &Tier{log: log, local: new(local), side: sides.Of(cfg)}
	err := t.openDatabases(ctx, cfg, false)
	if err == nil && whole {
		err = errors.Join(t.openLog(ctx, cfg), t.openProbes(ctx, cfg))
	}
	if err == nil && whole && t.stores.Registers == nil {
		err = t.openCassandra(ctx, cfg)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("region %s: %w", cfg.Region, err), t.Close(context.WithoutCancel(ctx)))
	}
	return &Region{t.stores.Region(cfg), t}, nil
}

// Close closes the stores.
func (r *Region) Close(ctx context.Context) error { return r.t.Close(ctx) }

// openOther implements [sides.Tier.OpenRegion]. A region that is opened whole gets this service's secret.
func (t *Tier) openOther(ctx context.Context, cfg config.Config, stores sides.RegionStores) (*tier5.Stores, func(), error) {
	if running := t.embedded.Load().tier(cfg.Region); running != nil {
		return running.stores.Region(running.cfg), func() {}, nil
	}
	if cfg.Embedded {
		if err := shareSecret(cfg.Data, t.Secret); err != nil {
			return nil, nil, err
		}
	}
	r, err := openRegion(ctx, cfg, stores == sides.WithLog, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, nil, err
	}
	release := func() { _ = r.Close(context.WithoutCancel(ctx)) } // its writes are committed
	if stores == sides.WithEdges {
		err = r.t.openCassandra(ctx, cfg)
	} else if stores == sides.WithLog && t.Secret != nil && !cfg.Embedded {
		err = r.t.shared.ClaimSecret(ctx, datadir.Fingerprint(t.Secret), false)
	}
	if err != nil {
		release()
		return nil, nil, fmt.Errorf("region %s: %w", cfg.Region, err)
	}
	return r.t.stores.Region(cfg), release, nil
}

// openProbes opens the topic of heartbeats, after openLog.
func (t *Tier) openProbes(ctx context.Context, _ config.Config) (err error) {
	t.probes, err = t.openLate(ctx, mirror.Probes(t.kafka))
	return err
}

// regionConfig returns the configuration of one of the service's regions.
func (t *Tier) regionConfig(name string) (config.Config, error) {
	return sides.Region(t.cfg, t.stores.Regions.View().Topology, name)
}

// regionNames returns the service's regions, home first.
func (t *Tier) regionNames() []string {
	if t.stores.Regions == nil {
		return []string{}
	}
	v := t.stores.Regions.View()
	return append([]string{v.Home}, slices.DeleteFunc(slices.Clone(v.Regions), func(name string) bool { return name == v.Home })...)
}

// followTopology keeps the tier's view of the regions current until it closes.
func (t *Tier) followTopology(ctx context.Context, serve bool) error {
	regions, consult := t.stores.Regions, !t.cfg.Embedded && t.stores.Answered()
	if regions == nil {
		return nil
	}
	err := t.WhenAnswered(ctx, func(ctx context.Context) error { return regions.Start(ctx, consult, serve) })
	if home := regions.View().Home; err == nil && serve && !slices.Contains(t.cfg.RegionNames(), home) {
		t.log.Warn("the configuration lacks the home region, and does not change it; if that region is lost, run `likectl regions promote NAME --lost`", "home", home)
	}
	t.opened.Go(ctx, "topology", func(ctx context.Context) { regions.Run(ctx, serve && t.cfg.Has(config.RoleAggregator)) })
	return asUsage(err)
}

// checkRegions refuses a configuration that cannot reach all regions, since an erasure would miss
// some. A server of tier 5 still starts, so that likes go on.
func (t *Tier) checkRegions(ctx context.Context, starting bool) error {
	topology, err := tier5.ReadTopology(ctx, t.tables()[0])
	if err == nil && !topology.Exists() { // a store of an earlier release
		var p profile
		if p, err = t.profile(ctx); !config.NeedsOf(p.Tier).Regions {
			return err
		}
		topology.Regions = p.Regions
	}
	if err != nil || starting && (t.cfg.Needs().Regions || len(topology.Regions) == 0) {
		return err
	}
	if !t.cfg.Needs().Regions {
		if member, err := t.member(ctx); err != nil || slices.Equal(topology.Regions, []string{member}) {
			return err
		}
		return refusef("this store is one region of tier 5, and tier %d would miss the others; nothing was changed; "+
			"use the configuration that the servers of tier 5 run with, or leave that tier with `likectl migrate`", t.cfg.Tier)
	}
	for _, name := range topology.Regions {
		if _, err := sides.Region(t.cfg, topology, name); err != nil {
			return refusef("%v; nothing was changed", err)
		}
		if !topology.Exists() && !slices.Contains(t.cfg.RegionNames(), name) {
			return refusef("the service has the regions %v, but the configuration has %v; nothing was changed", topology.Regions, t.cfg.RegionNames())
		}
	}
	return nil
}
