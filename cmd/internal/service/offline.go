package service

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"likectl/cmd/internal/service/backlogs"
	"likectl/migrate/planner"
	"likectl/pkg/api/telemetry"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
)

// When no server runs on a data folder, nothing applies its spool and its log, or copies changes between its
// regions. A command therefore does that work itself.

// ApplyBacklog applies the operations that wait in the spool and the log of a stopped, embedded service. It fails if any remain.
func ApplyBacklog(ctx context.Context, cfg config.Config) error {
	a, err := Assemble(ctx, cfg, Options{foldersTier: true, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	err = a.Barrier(ctx)
	return errors.Join(err, a.Close(context.WithoutCancel(ctx)))
}

// applyStranded runs before an embedded server starts, and applies a backlog that the server's tier would not read.
func applyStranded(ctx context.Context, cfg config.Config) error {
	if cfg.Postgres.DSN != "" {
		return nil
	}
	spooled, _ := backlogs.InSpool(ctx, cfg.Data) // Assembly.CheckStart reports the error
	if spooled == 0 && !hasLog(cfg.Data) {
		return nil
	}
	f := ReadFolder(ctx, cfg)
	if f.placement != nil || f.record.Active() || f.MovedToPostgres() {
		return nil
	}
	ownsSpool := config.NeedsOf(f.Tier).Cache // otherwise a service on Postgres may have left it
	strandsSpool := spooled > 0 && ownsSpool && !cfg.Needs().Cache
	if !strandsSpool && !f.strandsLog(cfg) {
		return nil
	}
	if f.profile.HasRules() { // the operations were accepted under these
		cfg = cfg.WithRules(f.profile.Rules())
	}
	return ApplyBacklog(ctx, cfg)
}

// strandsLog reports whether a server with cfg would not read the topic that tier 3 has written.
func (f *Folder) strandsLog(cfg config.Config) bool {
	switch {
	case !hasLog(cfg.Data):
		return false
	case f.record.Exists(): // the server follows it, but may have another topic
		return cfg.Tier == logTier && planner.Matches(cfg, &f.record, f.side()) && cfg.Kafka.Topic != f.topic
	case f.topic == "":
		return !cfg.Needs().Log
	default:
		return cfg.Tier != logTier || cfg.Kafka.Topic != f.topic
	}
}

// applyBacklog applies the operations that wait in a data folder's spool and log. It may close t, so the caller must use
// the returned tier. If some operations cannot be applied, applyBacklog only logs a warning. A command that needs those
// operations fails later, in [Assembly.Barrier].
func (a *Assembly) applyBacklog(ctx context.Context) (*Assembly, error) {
	if !a.onSQLite() {
		return a, nil
	}
	if !a.Config.Needs().Regions && a.Barrier(ctx) == nil {
		return a, nil
	}

	// Choose a tier that can apply the spool and, if there is one, the log.
	served := a.Config
	served.Tier = max(served.Tier, 2)
	served.Embedded = true
	// An error from logEnds is reported by Barrier below.
	if topic, ends, _ := a.logEnds(ctx); len(ends) > 0 && !served.Needs().Registers {
		served.Tier = logTier
		served.Kafka.Topic = topic
		served.Kafka.Partitions = len(ends)
	}

	if err := a.Close(ctx); err != nil {
		return nil, err
	}
	running, err := runOffline(ctx, served)
	if err != nil {
		return nil, err
	}
	if err := running.Barrier(ctx); err != nil {
		a.log.Warn("the data folder's backlog was not applied", "error", err)
	}

	// Regions keep running. Any other tier is reopened as it was configured.
	if served.Needs().Regions {
		return running, nil
	}
	if err := running.Close(context.WithoutCancel(ctx)); err != nil {
		return nil, err
	}
	return openRecorded(ctx, a.Config, a.Config, a.options)
}

// runOffline runs a data folder's tier and all its regions, without listeners. It returns the tier of the
// configured region. Closing that tier stops all regions.
func runOffline(ctx context.Context, cfg config.Config) (*Assembly, error) {
	if !cfg.Needs().Regions {
		return openHeadless(ctx, cfg)
	}
	first, err := openHeadless(ctx, cfg.In(cfg.Regions[0]))
	if err != nil {
		return nil, err
	}
	err = first.StartEmbedded(ctx, nil)
	own := first.Regions.embeddedTier(cfg.Region)
	if err != nil || own == nil {
		return first.OrClose(ctx, cmp.Or(err, usageerr.Errorf("the data folder has no region %s", cfg.Region)))
	}
	own.offline.Push("regions", func(ctx context.Context) error { return first.opened.Close(ctx, first.log) })
	return own, nil
}

// openHeadless opens one tier and starts its background work, but no listeners.
func openHeadless(ctx context.Context, cfg config.Config) (*Assembly, error) {
	cfg.Roles, cfg.Filter.Enabled = []string{config.RoleAPI, config.RoleAggregator}, false
	cfg.HTTP.RequestTimeout = 0 // there are no HTTP requests, so a merge need not wait for any
	a, err := Assemble(ctx, cfg, Options{Serve: true})
	if err != nil {
		return nil, err
	}
	if _, err := a.StartProbes(ctx, slog.New(slog.DiscardHandler)); err != nil {
		return a.OrClose(ctx, err)
	}
	if a.Stores.Spool != nil {
		a.Stores.Spool.ResolveWith(a.Codec.Resolver)
	}
	a.opened.Push("change feed", a.ChangeFeed().NewFeed().Settle)
	if a.Config.Needs().Regions {
		a.Regions.StartWorkers(ctx, a.Tier, a.Migration, telemetry.New().Regions(), func() {})
	}
	return a, nil
}
