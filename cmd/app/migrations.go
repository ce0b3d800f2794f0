package app

import (
	"context"
	"errors"
	"fmt"

	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/telemetry"
	"likectl/tiers"
)

// ForMigration opens a store even during a migration. If work is set and no instance is running, this process acts as
// an instance without listeners.
func ForMigration(work bool) Opener {
	return func(ctx context.Context, cfg config.Config) (*Tier, error) { return openForMigration(ctx, cfg, work) }
}

func openForMigration(ctx context.Context, cfg config.Config, work bool) (*Tier, error) {
	if err := RequireStore(cfg); err != nil {
		return nil, err
	}
	t, err := openServing(ctx, cfg, tiers.Options{Log: Quiet()}, false, true)
	if locked := (*datadir.LockedError)(nil); errors.As(err, &locked) {
		return nil, fmt.Errorf("%w; to migrate a running server, add --admin http://%s", err, cfg.AdminListen)
	}
	if err != nil {
		return nil, err
	}
	c := sides.Control(cfg, t.registry(), t.asSide())
	status, err := c.Do(ctx, migrate.Request{Action: migrate.ActionStatus})
	if err == nil && work && len(status.Instances) > 0 && status.Record.Active() && migrate.CrossesStores(status.Record.Route) {
		err = asUsage(sides.NeedsAdmin(cfg))
	}
	if err == nil && (!work || len(status.Instances) > 0) {
		t.migrate = sides.ThroughServer(cfg, c).Do
		return t, nil
	}
	if err := errors.Join(err, t.Close(ctx)); err != nil {
		return nil, err
	}
	if t.cfg.Needs().Regions { // the data folder may have named them
		cfg = t.cfg
	}
	cfg.Roles = []string{config.RoleAggregator}
	s := &Server{cfg: cfg, log: Quiet(), metrics: telemetry.New()}
	if t, err = openTier(ctx, cfg, tiers.Options{Serve: true, Log: s.log}, false); err == nil {
		err = s.start(ctx, t)
	}
	if err != nil {
		return nil, errors.Join(err, s.opened.Close(context.WithoutCancel(ctx), s.log))
	}
	t.migrate, t.driver = s.migrate, s
	return t, nil
}

// start builds the first stack on a tier, takes ownership of the tier, and starts following migrations.
func (s *Server) start(ctx context.Context, t *Tier) error {
	first, err := s.newStack(ctx, t)
	if err != nil {
		return err
	}
	h := &s.host
	h.s = s
	h.followed.Store(&t.record)
	h.add(first)
	s.opened.Push("tiers", h.close)
	if err := h.serve(ctx, first); err != nil {
		return err
	}
	s.node = migrate.NewNode(instanceName(s.cfg), registry{h}, h, s.log)
	if t.stores.Answered() {
		if err := s.node.Join(ctx); err != nil {
			s.log.Warn("this instance is not listed for migrations yet", "error", err)
		}
	}
	s.opened.Push("list of instances", func(ctx context.Context) error { s.node.Leave(ctx); return nil })
	s.opened.Go(ctx, "migrations", s.node.Run)
	return nil
}

// migrate carries out a request of `likectl migrate`.
func (s *Server) migrate(ctx context.Context, q migrate.Request) (migrate.Status, error) {
	if q.Execute {
		defer s.node.Wake()
	}
	return sides.Control(s.cfg, registry{&s.host}, s.tier().asSide()).Do(ctx, q)
}
