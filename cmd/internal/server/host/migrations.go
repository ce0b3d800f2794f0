package host

import (
	"context"
	"fmt"
	"sync"

	"likectl/cmd/internal/service"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/api/telemetry"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
)

// Start begins to serve tier t, and takes ownership of it. The host then follows migrations until the caller closes the
// given [lifecycle.Stack].
func (h *Host) Start(ctx context.Context, a *service.Assembly, opened *lifecycle.Stack) error {
	a.Migration.Follow(&a.Migration.Record)
	h.base = a.Base
	first, err := h.newStack(ctx, a)
	if err != nil {
		return err
	}
	h.stacks = []*Stack{first}
	opened.Push("tiers", h.close)
	if err := h.serve(ctx, first); err != nil {
		return err
	}
	h.Node = migrate.NewNode(service.InstanceName(h.Config), registry{h}, h, h.Log)
	if a.Stores.Answered() {
		if err := h.Node.Join(ctx); err != nil {
			h.Log.Warn("this instance is not listed for migrations yet", "error", err)
		}
	}
	opened.Push("list of instances", func(ctx context.Context) error { h.Node.Leave(ctx); return nil })
	opened.Go(ctx, "migrations", h.Node.Run)
	return nil
}

// Migrate carries out a request of `likectl migrate`.
func (h *Host) Migrate(ctx context.Context, q migrate.Request) (migrate.Status, error) {
	if q.Execute {
		defer h.Node.Wake()
	}
	return planner.Control(h.Config, registry{h}, h.Serving().Assembly.AsSide()).Do(ctx, q)
}

// StandIn lets a command carry out a migration itself if no instance is registered, and reports whether that is the case.
// The command then acts as an instance without listeners until the service is closed. Meanwhile, the caller may use
// only the service's Migrate and Close functions.
func StandIn(ctx context.Context, cfg config.Config, svc *service.Service) (alone bool, err error) {
	if svc.Assembly == nil {
		return false, nil
	}
	status, err := svc.Migrate(ctx, migrate.Request{Action: migrate.ActionStatus})
	if err == nil && len(status.Instances) > 0 && status.Record.Active() && migrate.CrossesStores(status.Record.Route) {
		err = usageerr.Mark(planner.NeedsAdmin(cfg))
	}
	if err != nil || len(status.Instances) > 0 {
		return false, err
	}

	// Close the tier, in order to open it again as an aggregator.
	if err := svc.Close(ctx); err != nil {
		return false, err
	}
	if svc.Assembly.Migration.Side.Embedded && !status.Record.Active() { // a migration under way drains its tiers itself
		if err := service.ApplyBacklog(ctx, svc.Assembly.Config); err != nil {
			return false, fmt.Errorf("the data folder's backlog cannot be applied; it is kept, and no migration was started: %w", err)
		}
	}

	// Use the recorded rules. The tier and the regions, too, may have come from the data folder.
	serving := svc.Assembly.Config
	if !svc.Assembly.Migration.Side.Embedded && !serving.Needs().Regions {
		serving = serving.WithBackends(cfg)
	}
	serving.Roles = []string{config.RoleAggregator}
	a, err := service.Assemble(ctx, serving, service.Options{Serve: true})
	if err != nil {
		return false, err
	}

	// Start a host, which takes over the service's Migrate and Close.
	h := &Host{Config: serving, Log: service.Quiet(), RegionMetrics: sync.OnceValue(telemetry.New().Regions)}
	if a.Migration.Side.Embedded {
		h.Config = a.MigrationConfig(cfg)
	}
	if a.Stores.Spool != nil {
		a.Stores.Spool.ResolveWith(a.Codec.Resolver)
	}
	opened := new(lifecycle.Stack)
	svc.Migrate = h.Migrate
	svc.Close = func(ctx context.Context) error { return opened.Close(ctx, h.Log) }
	return true, h.Start(ctx, a, opened)
}
