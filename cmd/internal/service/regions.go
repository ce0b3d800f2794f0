package service

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"likectl/cmd/internal/service/backends"
	"likectl/migrate/planner"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/kafka/mirror"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// Regions is an open tier's part in a service of several regions. Below tier 5 it has none.
type Regions struct {
	// StopWorkers is nil until [Regions.StartWorkers] is called.
	StopWorkers func()

	// These belong to the [Assembly], which fills them as it opens.
	config *config.Config
	stores *tiers.Stores
	secret *[]byte
	opened *lifecycle.Stack
	serve  bool
	log    *slog.Logger

	probes  tiers.Log
	peers   backends.Peers
	global  store.GlobalCounts // nil if no global counter store is configured
	monitor *mirror.Monitor    // only the workers use this field
	// late is a string that lists the regions whose likes are not arriving.
	late atomic.Value
	// embedded is set if all regions run in this process.
	embedded atomic.Pointer[embeddedRegions]
}

// own returns the stores of this region.
func (r *Regions) own() *tier5.Stores { return r.stores.Region(*r.config) }

// openOther implements [planner.Tier.OpenRegion]. Opening a region with [planner.WithLog] also registers this
// service's secret there.
func (r *Regions) openOther(ctx context.Context, cfg config.Config, stores planner.RegionStores) (*tier5.Stores, func(), error) {
	if running := r.embeddedTier(cfg.Region); running != nil {
		return running.Databases.Region(), func() {}, nil
	}
	if cfg.Embedded {
		if err := copySecret(cfg.Data, *r.secret); err != nil {
			return nil, nil, err
		}
	}
	other, err := OpenStores(ctx, cfg, stores, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, nil, err
	}
	release := func() { _ = other.Close(context.WithoutCancel(ctx)) } // all writes are committed, so a close error loses nothing
	if stores == planner.WithLog {
		err = other.AddDeadLetters(ctx)
	}
	if err == nil && stores == planner.WithLog && *r.secret != nil && !cfg.Embedded {
		err = other.shared.ClaimSecret(ctx, datadir.Fingerprint(*r.secret), false)
	}
	if err != nil {
		release()
		return nil, nil, fmt.Errorf("region %s: %w", cfg.Region, err)
	}
	return other.Databases.Region(), release, nil
}

// Names returns the service's regions, home first.
func (r *Regions) Names() []string {
	if r.stores.Regions == nil {
		return []string{}
	}
	v := r.stores.Regions.View()
	return append([]string{v.Home}, slices.DeleteFunc(slices.Clone(v.Regions), func(name string) bool { return name == v.Home })...)
}

// followTopology keeps the tier's view of the regions current until it closes.
func (r *Regions) followTopology(ctx context.Context, tier *tiers.Tier) error {
	regions, consult := r.stores.Regions, !r.config.Embedded && r.stores.Answered()
	err := tier.WhenAnswered(ctx, func(ctx context.Context) error { return regions.Start(ctx, consult, r.serve) })
	if home := regions.View().Home; err == nil && r.serve && !slices.Contains(r.config.RegionNames(), home) {
		r.log.Warn("the configuration lacks the home region, and does not change it; if that region is lost, run `likectl regions promote NAME --lost`", "home", home)
	}
	r.opened.Go(ctx, "topology", func(ctx context.Context) { regions.Run(ctx, r.serve && r.config.Has(config.RoleAggregator)) })
	return usageerr.Mark(err)
}

// Embedded returns the regions that run in this process, starting with the first.
func (r *Regions) Embedded() []EmbeddedRegion {
	if e := r.embedded.Load(); e != nil {
		return *e.running.Load()
	}
	return nil
}

// embeddedTier returns a region that runs in this process, or nil.
func (r *Regions) embeddedTier(name string) *Assembly {
	for _, region := range r.Embedded() {
		if region.Config.Region == name {
			return region.Assembly
		}
	}
	return nil
}
