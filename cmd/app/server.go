package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/pprof"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"likectl/cmd/cli"
	"likectl/migrate"
	"likectl/pkg/abuse"
	"likectl/pkg/adminapi"
	"likectl/pkg/auth"
	"likectl/pkg/config"
	"likectl/pkg/hot"
	"likectl/pkg/httpapi"
	"likectl/pkg/ladder"
	"likectl/pkg/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/telemetry"
	"likectl/pkg/visibility"
	"likectl/pkg/writepath"
	"likectl/tiers"
)

// Server is a tier behind its two listeners.
type Server struct {
	cfg  config.Config
	log  *slog.Logger
	host host
	node *migrate.Node

	// These fields outlive a migration.
	metrics     *telemetry.Metrics
	hooks       tiers.Hooks
	reconciling func(*stack) error     // nil: the instance does not have that role
	outside     *visibility.Authorizer // may be nil
	hot         *hot.Tracker
	tokens      *auth.Authority
	guard       *abuse.Guard // may be nil
	tracer      trace.Tracer // nil: no traces
	api         net.Listener
	admin       net.Listener

	opened   lifecycle.Stack
	stopping atomic.Bool
	failed   chan error // a listener ended by itself
}

// Open opens the tier and both listeners. Requests are answered from then on. With adopt, it registers the local
// secret as the one that all instances must use.
func Open(ctx context.Context, cfg config.Config, log *slog.Logger, adopt bool) (*Server, error) {
	if cfg.Embedded && cfg.Needs().Regions { // the first region runs the others
		cfg = cfg.In(cfg.Regions[0])
	}
	return openServer(ctx, cfg, log, adopt)
}

func openServer(ctx context.Context, cfg config.Config, log *slog.Logger, adopt bool) (s *Server, err error) {
	s = &Server{cfg: cfg, log: log, failed: make(chan error, 2)}
	opened := &s.opened // returning an error sets s to nil before the deferred call
	defer func() {
		if err != nil {
			err = errors.Join(err, opened.Close(context.WithoutCancel(ctx), log))
		}
	}()
	sources, err := keySources(cfg)
	if err != nil {
		return nil, err
	}
	outside, err := openAuthorizer(ctx, cfg, log)
	if err != nil {
		return nil, err
	}
	if outside != nil {
		s.opened.Push("authorizer", outside.Close)
	}
	metrics := telemetry.New()
	if s.guard, err = openGuard(ctx, cfg, metrics, log); err != nil {
		return nil, err
	}
	if s.guard != nil {
		s.opened.Push("guard against abuse", s.guard.Close)
	}
	if s.hot, err = newHot(cfg, metrics); err != nil {
		return nil, err
	}
	hooks := tiers.Hooks{Hooks: cacheHooks(metrics)}
	hooks.Instance, hooks.Aggregator = logHooks(metrics)
	hooks.Looked, hooks.Resharded = metrics.EdgesLooked, metrics.Resharded
	hooks.Hooks.Hooks = writepath.Hooks{Flushed: metrics.Flushed, Forgot: metrics.Forgot, Wrote: s.hot.Wrote, Answered: metrics.Answered}
	traces, err := s.openTraces(ctx)
	if err != nil {
		return nil, err
	}
	if traces != nil {
		hooks.Waited, hooks.Instance.Waited, s.tracer = traces.Waited, traces.Waited, traces.Tracer()
	}
	reconciling, err := reconcileOnSchedule(cfg, metrics, &hooks.Hooks.Hooks) //nolint:contextcheck // its passes are nobody's call; Close ends them
	if err != nil {
		return nil, err
	}
	s.metrics, s.hooks, s.reconciling, s.outside = metrics, hooks, reconciling, outside
	t, err := openTier(ctx, cfg, tiers.Options{Serve: true, Hooks: hooks, Log: log}, true)
	if err != nil {
		return nil, err
	}
	if err := s.openTokens(ctx, t, sources, adopt); err != nil {
		return nil, errors.Join(err, t.Close(context.WithoutCancel(ctx)))
	}
	if err := t.WhenAnswered(ctx, t.recordProfile); err != nil { // a read-only database still serves reads
		log.Warn("the store's record of its tier and regions was not updated; commands go by the earlier one until the next start", "error", err)
	}
	t.warnUnapplied(ctx, t.cfg)
	t.warnMoved(cfg)
	if err := s.start(ctx, t); err != nil {
		return nil, err
	}
	gauges(metrics, s.tier)
	s.feedGauges()
	metrics.Ladder(func() ladder.Status { return s.host.serving.Load().ladder.Status() })
	metrics.Gauge("likectl_tier", "The tier that this instance serves.", func() float64 { return float64(s.tier().cfg.Tier) })
	adminServer, err := httpapi.NewAdminServer(s.adminListener(ctx), s.bounds(adminConnections), log)
	if err != nil {
		return nil, err
	}
	if s.admin, err = s.listen(ctx, "admin listener", cfg.AdminListen, adminServer); err != nil {
		return nil, err
	}
	if !cfg.Has(config.RoleAPI) {
		return s, nil
	}
	metrics.Gauge("likectl_waiting_requests", "Requests queued behind http.max_in_flight.", func() float64 { return float64(s.host.serving.Load().api.Waiting()) })
	metrics.Gauge("likectl_live_streams", "Open streams of live counts.", func() float64 { n, _ := s.host.serving.Load().api.Watching(); return float64(n) })
	metrics.Gauge("likectl_live_items", "Items that streams of live counts watch.", func() float64 { _, n := s.host.serving.Load().api.Watching(); return float64(n) })
	apiServer, err := httpapi.NewServer(&s.host.front, s.bounds(cfg.HTTP.MaxConnections), log) //nolint:contextcheck // its requests are not part of the start; Shutdown ends them
	if err != nil {
		return nil, err
	}
	if s.api, err = s.listen(ctx, "API listener", cfg.Listen, apiServer); err != nil {
		return nil, err
	}
	return s, nil
}

// tier returns the tier that serves.
func (s *Server) tier() *Tier { return s.host.serving.Load().tier }

// openTokens loads the first tier's secret and the keys of other issuers.
func (s *Server) openTokens(ctx context.Context, t *Tier, sources []auth.Source, adopt bool) (err error) {
	cfg := s.cfg
	if err := t.LoadSecret(ctx, cfg, adopt); err != nil {
		return err
	}
	s.tokens, err = auth.Open(ctx, authConfig(cfg, t.Secret, cfg.Auth.Cache), auth.Keys{
		Sources: sources, FileEvery: cfg.Auth.FileRefresh, URLEvery: cfg.Auth.JWKSRefresh, Log: s.log, Read: s.metrics.KeysRead,
	})
	if err == nil {
		s.opened.Push("token keys", s.tokens.Close)
	}
	return err
}

// adminListener returns the admin listener's routes. Those that depend on the tier are the stack's.
func (s *Server) adminListener(ctx context.Context) http.Handler {
	mux := http.NewServeMux()
	for _, path := range []string{"GET /healthz", "GET /readyz", "/admin/v1/"} {
		mux.HandleFunc(path, s.host.serveAdmin)
	}
	mux.HandleFunc("GET /{$}", adminIndex)
	admins := adminapi.Config{Authorize: adminapi.AdminOnly(s.tokens), Log: s.log}
	mux.Handle(adminapi.PathMigrate, adminapi.Migrate(admins, s.migrate))
	mux.Handle(adminapi.PathBarrier, adminapi.Barrier(admins, func(ctx context.Context) error { return s.tier().Barrier(ctx) }))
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
/admin/v1/hot          the items that are liked most often
/admin/v1/erasures/    erase, purge and merge-users,
/admin/v1/migrate      migrate,
/admin/v1/spool/       spool discard
`) // fails only if the client has left
}

// adminConnections is enough for a scraper, a profile and a few operators.
const adminConnections = 64

// bounds returns a listener's limits.
func (s *Server) bounds(maxConns int) httpapi.ServerConfig {
	c := s.cfg.HTTP
	return httpapi.ServerConfig{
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
		return nil, fmt.Errorf("%s: %w; is another likectl running? choose another address with --listen and --admin-listen", name, err)
	}
	go func() {
		if err := server.Serve(l); err != nil {
			s.failed <- err
		}
	}()
	s.opened.Push(name, server.Shutdown)
	return l, nil
}

// Addr returns the address of the API, "" for an instance without that role.
func (s *Server) Addr() string {
	if s.api == nil {
		return ""
	}
	return s.api.Addr().String()
}

// AdminAddr returns the address of the admin listener.
func (s *Server) AdminAddr() string { return s.admin.Addr().String() }

// Serve waits until the context ends or a listener fails, then stops accepting,
// answers what is in flight, and closes everything.
func (s *Server) Serve(ctx context.Context) error {
	var err error
	select {
	case <-ctx.Done():
		err = s.leave()
		s.log.Info("stopping: finishing the requests in flight", "at_most", s.cfg.Stop)
	case err = <-s.failed:
	}
	// The caller's context has ended, so shutdown needs a new one.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.cfg.Stop)
	defer cancel()
	err = errors.Join(err, s.opened.Close(ctx, s.log))
	waiting := 0
	if s.tier().Spool != nil {
		waiting = s.tier().Spool.Len()
	}
	switch {
	case waiting > 0:
		s.log.Warn("stopped: accepted writes still wait in the spool; keep the data folder and start an instance on it to apply them",
			"operations", waiting, "data", s.cfg.Data)
	case err == nil:
		s.log.Info("stopped: every acknowledged write is " + s.tier().Service.Contract().Ack.String())
	}
	return err
}

// leave gives load balancers time to send requests elsewhere before the listeners close. It returns
// early, with the error, if a listener fails meanwhile.
func (s *Server) leave() error {
	if s.cfg.StopDelay == 0 {
		return nil
	}
	s.stopping.Store(true)
	s.host.serving.Load().health.Stopping()
	s.log.Info("stopping: /readyz returns 503, requests are still served", "for", s.cfg.StopDelay)
	delay := time.NewTimer(s.cfg.StopDelay)
	defer delay.Stop()
	select {
	case <-delay.C:
		return nil
	case err := <-s.failed:
		return err
	}
}

// bannerTTL is the lifetime of the banner's token, which is only for trying things out.
const bannerTTL = time.Hour

// Banner describes the running server and gives an example request.
//
// On a terminal the example includes a token. Other output may be stored, so it gets a command that mints one instead.
func (s *Server) Banner(w io.Writer, terminal bool) error {
	c := s.tier().Service.Contract()
	token, err := s.exampleToken(terminal)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, `likectl tier %d: %s
  data      %s
  promise   %s
  secret    %s/secret signs the tokens: likectl token --user ID --data %s
  API       http://%s
  admin     http://%s (/dashboard, /metrics, profiles)

  try it, as user 1 for an hour:

  curl -X POST http://%s/v1/like -H 'Content-Type: application/json' -H "Authorization: Bearer %s" -d '{"item_id":"1","item_type":"%s"}'

`, c.Tier, c.Name, s.tier().Backend, promise(c), s.cfg.Data, s.cfg.Data, s.Addr(), s.admin.Addr(), s.Addr(), token, s.itemType())
	if err == nil && s.cfg.Demo {
		_, err = fmt.Fprintf(w, "  or open http://%s/demo in two windows\n\n", s.Addr())
	}
	if all := s.tier().embedded.Load(); err == nil && all != nil {
		_, err = fmt.Fprintln(w, all.banner())
	}
	return err
}

// exampleToken returns a token of user 1, or the command that makes one.
func (s *Server) exampleToken(terminal bool) (string, error) {
	if terminal {
		return s.tokens.Mint(1, auth.User, bannerTTL)
	}
	program, err := os.Executable()
	if err != nil {
		return "", err
	}
	data, err := filepath.Abs(s.cfg.Data)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("$(%s token --user 1 --ttl %v --data %s)", cli.Quoted(program), bannerTTL, cli.Quoted(data)), nil
}

// Announce logs the banner's facts, without a token, for the server and its embedded regions.
func (s *Server) Announce() {
	s.announce()
	if all := s.tier().embedded.Load(); all != nil {
		for _, r := range (*all.running.Load())[1:] {
			if r.server != nil {
				r.server.announce()
			}
		}
	}
}

func (s *Server) announce() {
	c := s.tier().Service.Contract()
	s.log.Info("listening", "api", s.Addr(), "admin", s.admin.Addr().String(), "tier", c.Tier, "roles", s.cfg.Roles, "backend", s.tier().Backend)
}

// itemType returns the lowest-numbered configured item type, for the example.
func (s *Server) itemType() string {
	types := s.cfg.Items.Types
	return slices.MinFunc(slices.Collect(maps.Keys(types)), func(a, b string) int { return types[a] - types[b] })
}

// promise summarizes a contract in one sentence.
func promise(c likes.Contract) string {
	text := "an acknowledged like is " + c.Ack.String() + " to disk"
	if c.Ack == likes.AckLogged {
		text = "an acknowledged like is in the log, on all in-sync replicas"
	}
	if c.CountEqualsEdges {
		return text + ", counts equal the likes at every instant"
	}
	return fmt.Sprintf("%s, counts lag at most %v", text, c.CountStaleness)
}
