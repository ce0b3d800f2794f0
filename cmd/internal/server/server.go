// Package server runs a server: its start, listeners, handlers, metrics and background workers.
package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"likectl/cmd/internal/server/host"
	"likectl/cmd/internal/service"
	"likectl/migrate"
	"likectl/pkg/access/abuse"
	"likectl/pkg/access/auth"
	"likectl/pkg/api/adminapi"
	"likectl/pkg/api/httpserver"
	"likectl/pkg/api/telemetry"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/config"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/serving/hot"
)

// Server serves a tier on an API listener and an admin listener.
type Server struct {
	cfg  config.Config
	log  *slog.Logger
	host host.Host

	// These fields are kept when a migration replaces the tier.
	metrics *telemetry.Metrics
	types   likes.ItemTypes
	keys    []auth.Source
	recent  *reconcile.Recent // nil without the reconciler role
	hot     *hot.Tracker
	tokens  *auth.Authority
	guard   *abuse.Guard // nil if no abuse rule is configured
	tracer  trace.Tracer // nil if tracing is off
	api     net.Listener
	admin   net.Listener
	// apiServer is nil without the api role.
	apiServer *httpserver.Server

	opened  lifecycle.Stack
	failed  chan error // receives the error of a listener that fails, or of watchRules
	started atomic.Bool
	// announced holds requests back until commands can find the server, so that it is not ready earlier.
	announced chan struct{}
}

// Close stops accepting requests, answers those in flight, and closes everything.
func (s *Server) Close(ctx context.Context) error { return s.opened.Close(ctx, s.log) }

func (s *Server) openListeners(ctx context.Context) error {
	cfg, log, metrics := s.cfg, s.log, s.metrics
	gauges(metrics, s.assembly) //nolint:contextcheck // a scrape reads them, long after this call
	s.feedGauges()
	s.watchSpools(ctx)
	metrics.Modes(func() breaker.Status { return s.host.Serving().Monitor.Status() })
	metrics.Gauge("likectl_tier", "The tier that this instance serves.", func() float64 { return float64(s.assembly().Config.Tier) })
	adminServer, err := httpserver.NewAdminServer(s.adminListener(ctx), s.httpLimits(adminConnections), log)
	if err == nil {
		s.admin, err = s.listen(ctx, "admin listener", cfg.AdminListen, adminServer)
	}
	if err != nil || !cfg.Has(config.RoleAPI) {
		return err
	}
	metrics.Gauge("likectl_waiting_requests", "Reads and writes that wait for their turn.", func() float64 { return float64(s.host.Serving().API.Waiting()) })
	metrics.Gauge("likectl_live_streams", "Open streams of live counts.", func() float64 { n, _ := s.host.Serving().API.Watching(); return float64(n) })
	metrics.Gauge("likectl_live_items", "Items that streams of live counts watch.", func() float64 { _, n := s.host.Serving().API.Watching(); return float64(n) })
	s.apiServer, err = httpserver.NewServer(&s.host, s.httpLimits(cfg.HTTP.MaxConnections), log) //nolint:contextcheck // requests must outlive the startup context; Shutdown ends them
	if err == nil {
		s.api, err = s.listen(ctx, "API listener", cfg.Listen, s.apiServer)
	}
	return err
}

// assembly returns the tier that currently serves requests.
func (s *Server) assembly() *service.Assembly { return s.host.Serving().Assembly }

// adminListener returns the handler of the admin listener. A migration can replace the tier, so requests that depend
// on the tier are forwarded to whichever tier is serving at the time.
func (s *Server) adminListener(ctx context.Context) http.Handler {
	mux := http.NewServeMux()
	for _, path := range []string{"GET /healthz", "GET /readyz", "/admin/v1/"} {
		mux.HandleFunc(path, s.host.ServeAdmin)
	}
	mux.HandleFunc("GET /{$}", adminIndex)
	admins := adminapi.Config{Authorize: adminapi.AdminOnly(s.tokens), Log: s.log}
	mux.Handle(adminapi.PathMigrate, adminapi.Migrate(admins, s.migrate))
	mux.Handle(adminapi.PathBarrier, adminapi.Barrier(admins, func(ctx context.Context) error { return s.assembly().Barrier(ctx) }))
	mux.Handle("GET /metrics", s.metrics.Handler())
	s.startDashboard(ctx).Register(mux)
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return adminapi.LocalOnly(mux)
}

// adminIndex lists the admin listener's routes.
func adminIndex(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, `likectl: the admin listener

/dashboard             live plots, and what to run if something is wrong
/healthz               the process is alive
/readyz                it can serve, in which mode, and which backends are down
/metrics               for Prometheus
/debug/pprof/          profiles
/admin/v1/item_types   for likectl, with an admin token: item types,
/admin/v1/replay       import,
/admin/v1/reconcile    reconcile,
/admin/v1/walk         export,
/admin/v1/backup       backup,
/admin/v1/hot          the busiest and the most liked items
/admin/v1/erasures/    erase, purge and merge-users,
/admin/v1/migrate      migrate,
/admin/v1/spool/       spool discard
`) // fails only if the client has disconnected
}

// adminConnections is the connection limit of the admin listener. It is enough for Prometheus, a profiler and a few
// operators.
const adminConnections = 64

// httpLimits returns the timeouts and size limits for an HTTP server.
func (s *Server) httpLimits(maxConns int) httpserver.ServerConfig {
	c := s.cfg.HTTP
	return httpserver.ServerConfig{
		ReadHeaderTimeout: c.ReadHeaderTimeout, ReadTimeout: c.ReadTimeout, WriteTimeout: c.WriteTimeout,
		IdleTimeout: c.IdleTimeout, MaxHeader: c.MaxHeader, MaxConns: maxConns,
	}
}

// httpServer is the API server or the admin server.
type httpServer interface {
	Serve(l net.Listener) error
	Shutdown(ctx context.Context) error
}

// listen serves on an address until the Server closes.
func (s *Server) listen(ctx context.Context, name, address string, server httpServer) (net.Listener, error) {
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; is another likectl running? choose another address with --listen and --admin-listen, or --metrics-listen", name, err)
	}
	go func() {
		<-s.announced
		if err := server.Serve(l); err != nil {
			s.failed <- err
		}
	}()
	s.opened.Push(name, server.Shutdown)
	return l, nil
}

// Addr returns the address of the API listener, or "" if the instance does not have the api role.
func (s *Server) Addr() string {
	if s.api == nil {
		return ""
	}
	return s.api.Addr().String()
}

// AdminAddr returns the address of the admin listener.
func (s *Server) AdminAddr() string { return s.admin.Addr().String() }

// Serve waits until ctx ends or a listener fails. It then stops accepting requests, finishes the requests in flight,
// and closes the server.
func (s *Server) Serve(ctx context.Context) error {
	var err error
	select {
	case <-ctx.Done():
		err = s.announceStop()
		s.log.Info("stopping: finishing the requests in flight", "at_most", s.cfg.Stop)
	case err = <-s.failed:
	}
	// The caller's context has ended, so shutdown needs a new one.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.cfg.Stop)
	defer cancel()
	if api := s.host.Serving().API; api != nil { // the queue drains for half of the time, and then every write gets an answer
		defer time.AfterFunc(s.cfg.Stop/2, api.RefuseWaiting).Stop()
	}
	err = errors.Join(err, s.Close(ctx))
	waiting, unread := s.assembly().Spooled(ctx)
	switch {
	case unread != nil:
		s.log.Warn("stopped: the spool cannot be read, so keep the data folder", "data", s.cfg.Data, "error", unread)
	case waiting > 0:
		s.log.Warn("stopped: accepted writes still wait in the spool; keep the data folder and start an instance on it to apply them",
			"operations", waiting, "data", s.cfg.Data)
	case err == nil:
		s.log.Info("stopped: every acknowledged write is " + s.assembly().Tier.Service.Contract().Ack.String())
	}
	return err
}

// announceStop ends keep-alive, makes /readyz fail and waits for the configured stop delay. This gives load balancers time to send requests
// elsewhere before the listeners close. If a listener fails during the wait, announceStop returns its error at once.
func (s *Server) announceStop() error {
	for _, region := range s.regions() {
		if region.apiServer != nil {
			region.apiServer.EndKeepAlive()
		}
	}
	if s.cfg.StopDelay == 0 {
		return nil
	}
	s.host.Stopping.Store(true)
	s.host.Serving().Health.Stopping()
	s.log.Info("stopping: /readyz returns 503, requests are still served", "for", s.cfg.StopDelay)
	select {
	case <-time.After(s.cfg.StopDelay):
		return nil
	case err := <-s.failed:
		return err
	}
}

// Side returns the tier that serves, which a migration may have changed.
func (s *Server) Side() migrate.Side { return s.assembly().Migration.Side }
