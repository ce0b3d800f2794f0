package app

import (
	"context"
	"errors"
	"log/slog"

	"likectl/pkg/config"
	"likectl/pkg/ladder"
	"likectl/pkg/lifecycle"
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
func runOffline(ctx context.Context, cfg config.Config) (_ *Tier, err error) {
	var running lifecycle.Stack
	log := Quiet()
	defer func() {
		if err != nil {
			err = errors.Join(err, running.Close(context.WithoutCancel(ctx), log))
		}
	}()
	cfg.Roles, cfg.Filter.Enabled = []string{config.RoleAPI, config.RoleAggregator}, false
	cfg.HTTP.RequestTimeout = 0 // a merge has no requests in flight to wait for
	all := make([]*Tier, max(1, len(cfg.Regions)))
	for i := range all {
		in := cfg
		if cfg.Needs().Regions {
			in = cfg.In(cfg.Regions[i])
		}
		if i > 0 {
			if err := joinEmbedded(ctx, in, all[0], log); err != nil {
				return nil, err
			}
		}
		t, err := openTier(ctx, in, tiers.Options{Serve: true, Log: log}, false)
		if err != nil {
			return nil, err
		}
		running.Push("tier", func(ctx context.Context) error { return t.opened.Close(ctx, log) })
		probes, err := ladder.Start(ctx, ladder.Config{Settle: ladder.Settle, Spool: t.Spool, Log: slog.New(slog.DiscardHandler)}, t.Backends...)
		if err != nil {
			return nil, err
		}
		running.Push("probes", probes.Close)
		running.Push("change feed", t.newFeed().Settle)
		all[i] = t
	}
	if cfg.Needs().Regions {
		if err := linkRegions(ctx, &running, all); err != nil {
			return nil, err
		}
		for _, t := range all {
			t.startRegionWorkers(ctx, t.cfg, telemetry.New().Regions())
			running.Push("work between regions", func(context.Context) error { t.stopRegionWorkers(); return nil })
		}
	}
	own := all[cfg.RegionNumber()]
	own.offline = running
	return own, nil
}
