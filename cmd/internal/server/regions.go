package server

import (
	"context"
	"errors"
	"math"
	"net"
	"strconv"
	"syscall"

	"likectl/cmd/internal/service"
	"likectl/migrate"
	"likectl/pkg/config"
)

// ServeRegion implements [service.Server]. It starts a server for another embedded region, with the settings of
// s and the backends of that region. The new server listens on the port numbers of s plus n. If those ports are in
// use, it listens on any free ports.
func (s *Server) ServeRegion(ctx context.Context, of config.Config, n int) (r service.EmbeddedRegion, err error) {
	cfg, log := s.cfg, s.log.With("region", of.Region)
	cfg.Visibility.Authorizer = of.Visibility.Authorizer
	cfg = cfg.WithRules(of.Rules())
	cfg.Tier, cfg.Embedded, cfg.Data, cfg.Roles, cfg.Region, cfg.Regions = of.Tier, true, of.Data, of.Roles, of.Region, of.Regions
	cfg.Postgres, cfg.Redis, cfg.Kafka, cfg.Cassandra = of.Postgres, of.Redis, of.Kafka, of.Cassandra
	cfg.Listen, cfg.AdminListen, err = portAfter(cfg.Listen, n), portAfter(cfg.AdminListen, n), syscall.EADDRINUSE
	cfg.Metrics.Listen = "" // the port belongs to s
	var next *Server
	// Do not try a port that s is configured to use: s may not be listening on it yet.
	if cfg.Listen != s.cfg.AdminListen && cfg.AdminListen != s.cfg.Listen {
		next, err = openServer(ctx, cfg, log, false)
	}
	// Fall back to any free ports. Checking the ports before opening the server would be a race, because an outgoing
	// connection could take a port after the check.
	if errors.Is(err, syscall.EADDRINUSE) {
		cfg.Listen, cfg.AdminListen = anyPort(cfg.Listen), anyPort(cfg.AdminListen)
		next, err = openServer(ctx, cfg, log, false)
	}
	if err != nil {
		return r, err
	}
	if s.started.Load() {
		next.recordRules(ctx)
	}
	close(next.announced)
	log.Info("region started", "api", next.Addr(), "admin", next.AdminAddr())
	return service.EmbeddedRegion{Assembly: next.assembly(), Server: next}, nil
}

// regions returns this server, followed by the servers of the other embedded regions.
func (s *Server) regions() []*Server {
	all := []*Server{s}
	for _, r := range s.assembly().Regions.Embedded() {
		if other, ok := r.Server.(*Server); ok && other != s {
			all = append(all, other)
		}
	}
	return all
}

// migrate carries out a request of `likectl migrate`, and adds the addresses of the embedded regions to the status.
func (s *Server) migrate(ctx context.Context, q migrate.Request) (migrate.Status, error) {
	status, err := s.host.Migrate(ctx, q)
	status.URLs = map[string]string{}
	for _, r := range s.assembly().Regions.Embedded() {
		if server, ok := r.Server.(*Server); ok && server.Addr() != "" {
			status.URLs[r.Config.Region] = "http://" + server.Addr()
		}
	}
	return status, err
}

// portAfter returns address with n added to its port. Port 0 stays 0.
func portAfter(address string, n int) string {
	host, text, _ := net.SplitHostPort(address) // the address was validated on loading
	if port, _ := strconv.Atoi(text); port != 0 && port+n <= math.MaxUint16 {
		return net.JoinHostPort(host, strconv.Itoa(port+n))
	}
	return anyPort(address)
}

func anyPort(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return net.JoinHostPort(host, "0")
}
