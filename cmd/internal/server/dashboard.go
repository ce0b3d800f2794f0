package server

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"likectl/cmd/internal/service"
	"likectl/migrate"
	"likectl/pkg/api/dashboard"
	"likectl/pkg/api/telemetry"
	"likectl/pkg/base/usageerr"
)

// startDashboard creates the dashboard, and starts to sample the metrics for its plots.
func (s *Server) startDashboard(ctx context.Context) *dashboard.Dashboard {
	host, _ := os.Hostname() // the name is only displayed, so it may be empty
	version := telemetry.ReadBuild().Version
	d := dashboard.New(s.metrics.Gatherer(), func() dashboard.Instance {
		serving := s.host.Serving()
		cfg := serving.Assembly.Config
		in := dashboard.Instance{
			Host: host, Version: version, Architecture: serving.Assembly.Architecture(), Tier: cfg.Tier, Roles: s.cfg.Roles,
			Region: cfg.Region, Regions: serving.Assembly.Regions.Names(), Migration: s.migration(context.WithoutCancel(ctx)), Status: serving.Monitor.Status(),
			Admin: "http://" + s.cfg.AdminListen, Data: shellPath(s.cfg.Data), Changes: service.RecordsChanges(s.cfg),
		}
		in.Substitutes = service.Substitutes(cfg)
		in.Store = "--data " + in.Data
		if file := cfg.File(); file != "" {
			in.Store += " -c " + shellPath(file)
		}
		if cfg.Region != "" {
			in.Store += " --region " + cfg.Region
		}
		return in
	})
	s.opened.Go(ctx, "dashboard", d.Run)
	return d
}

// shellPath returns a path that can be pasted into a shell in any folder.
func shellPath(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	return usageerr.Quoted(path)
}

// statusTimeout keeps the page responsive while the database with the instances' reports hangs.
const statusTimeout = time.Second

// migration describes the migration in progress, or returns nil.
func (s *Server) migration(ctx context.Context) *dashboard.Migration {
	r := s.host.Node.Record()
	if !r.Active() {
		return nil
	}
	m := &dashboard.Migration{
		From: r.Side(migrate.Source).Tier, To: r.Side(migrate.Target).Tier, Phase: r.Phase(),
		Work: r.Progress.Work, Done: r.Progress.Done, Total: r.Progress.Total,
		Stalled: r.Paused || r.Progress.Problem != "", // the problem's text may name an item, and the page needs no token
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	status, err := s.host.Migrate(ctx, migrate.Request{Action: migrate.ActionStatus})
	if err != nil {
		m.Waiting = "its status cannot be read from the database"
		return m
	}
	m.Waiting = status.Waiting()
	if m.Waiting != "" && slices.ContainsFunc(status.Instances, failing) {
		m.Stalled = true
	}
	return m
}

// failing reports whether an instance is unable to do its part of a migration.
func failing(m migrate.Member) bool { return m.Alive() && (m.Down != "" || m.Problem != "") }
