package app

import (
	"context"
	"errors"
	"log/slog"

	"likectl/pkg/config"
	"likectl/pkg/ladder"
	"likectl/pkg/telemetry"
	"likectl/tiers"
)

// A stopped data folder has no server to apply its spool and its log, or to carry changes between
// its regions. A command therefore does that work itself.

// openSettled opens a store for a command. It first applies the backlog of a data folder. If that
// fails the store still opens, and [Tier.Barrier] stops the commands that need the backlog.
func openSettled(ctx context.Context, cfg config.Config, register bool) (*Tier, error) {
	o := tiers.Options{Log: Quiet()}
	t, err := openTier(ctx, cfg, o, register)
	if err != nil || t.shared != nil || !t.cfg.Needs().Regions && t.Barrier(ctx) == nil {
		return t, err
	}
	served := t.cfg
	served.Tier, served.Embedded = max(served.Tier, 2), true
	if topic, ends, _ := t.logEnds(ctx); len(ends) > 0 && !served.Needs().Registers { // the barrier reports an error
		served.Tier, served.Kafka.Topic, served.Kafka.Partitions = 3, topic, len(ends)
	}
	if err := t.Close(ctx); err != nil {
		return nil, err
	}
	if t, err = runOffline(ctx, served); err != nil {
		return nil, err
	}
	if err := t.Barrier(ctx); err != nil {
		t.log.Warn("the data folder's backlog was not applied", "error", err)
	}
	if served.Needs().Regions {
		return t, nil
	}
	if err := t.Close(context.WithoutCancel(ctx)); err != nil {
		return nil, err
	}
	return openTier(ctx, cfg, o, register)
}

// runOffline runs a data folder's tier, with all its regions, as a server without listeners would.
// It returns the configuration's region, whose Close stops them all.
func runOffline(ctx context.Context, cfg config.Config) (*Tier, error) {
	if !cfg.Needs().Regions {
		return openHeadless(ctx, cfg)
	}
	first, err := openHeadless(ctx, cfg.In(cfg.Regions[0]))
	if err != nil {
		return nil, err
	}
	closeAll := func(ctx context.Context) error { return first.opened.Close(ctx, first.log) }
	err = first.startEmbedded(ctx, nil)
	own := first.embedded.Load().tier(cfg.Region)
	if err == nil && own == nil {
		err = refusef("the data folder has no region %s", cfg.Region)
	}
	if err != nil {
		return nil, errors.Join(err, closeAll(context.WithoutCancel(ctx)))
	}
	own.offline.Push("regions", closeAll)
	return own, nil
}

// openHeadless runs one tier with its background work.
func openHeadless(ctx context.Context, cfg config.Config) (*Tier, error) {
	cfg.Roles, cfg.Filter.Enabled = []string{config.RoleAPI, config.RoleAggregator}, false
	cfg.HTTP.RequestTimeout = 0 // a merge has no requests in flight to wait for
	t, err := openTier(ctx, cfg, tiers.Options{Serve: true, Log: Quiet()}, false)
	if err != nil {
		return nil, err
	}
	probes, err := ladder.Start(ctx, ladder.Config{Settle: ladder.Settle, Spool: t.Spool, Log: slog.New(slog.DiscardHandler)}, t.Backends...)
	if err != nil {
		return nil, errors.Join(err, t.Close(context.WithoutCancel(ctx)))
	}
	if t.stores.Spool != nil {
		t.stores.Spool.ResolveWith(t.ids.Resolver)
	}
	t.opened.Push("probes", probes.Close)
	t.opened.Push("change feed", t.newFeed().Settle)
	if t.cfg.Needs().Regions {
		t.startRegionWorkers(ctx, telemetry.New().Regions(), func() {})
	}
	return t, nil
}
