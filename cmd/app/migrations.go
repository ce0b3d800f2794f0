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

// Migrations is a command's access to the migrations of a service.
type Migrations struct {
	Do    func(context.Context, migrate.Request) (migrate.Status, error)
	Close func(context.Context) error
	// Alone: no instance is running, so the migration goes on only until Close.
	Alone bool
}

// OpenMigrations asks the running server at a URL, or else opens the store that the configuration
// names. With work, and if no instance is running, this process acts as one that has no listeners.
func OpenMigrations(ctx context.Context, cfg config.Config, admin string, work bool) (*Migrations, error) {
	if admin != "" {
		client, _, err := AskServer(ctx, cfg, admin)
		if err != nil {
			return nil, err
		}
		do := func(ctx context.Context, q migrate.Request) (s migrate.Status, err error) {
			err = client.Migrate(ctx, q, &s)
			return s, err
		}
		return &Migrations{do, func(context.Context) error { client.Close(); return nil }, false}, nil
	}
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
		return &Migrations{sides.ThroughServer(cfg, c).Do, t.Close, false}, nil
	}
	if err := errors.Join(err, t.Close(ctx)); err != nil {
		return nil, err
	}
	cfg.Roles = []string{config.RoleAggregator}
	s := &Server{cfg: cfg, log: Quiet(), metrics: telemetry.New()}
	if t, err = openTier(ctx, cfg, tiers.Options{Serve: true, Log: s.log}, false); err == nil {
		err = s.start(ctx, t)
	}
	closeAll := func(ctx context.Context) error { return s.opened.Close(ctx, s.log) }
	if err != nil {
		return nil, errors.Join(err, closeAll(context.WithoutCancel(ctx)))
	}
	return &Migrations{s.migrate, closeAll, true}, nil
}

// start puts the first stack over a tier, which it takes over, and follows migrations from then on.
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
