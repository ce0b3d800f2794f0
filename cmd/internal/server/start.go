package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"likectl/cmd/internal/server/host"
	"likectl/cmd/internal/service"
	"likectl/pkg/access/auth"
	"likectl/pkg/api/telemetry"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store/datadir"
)

// Open opens the tier and the listeners, and starts to serve requests. If adopt is true, Open registers the secret
// in the data folder as the one that all instances must use.
func Open(ctx context.Context, cfg config.Config, log *slog.Logger, adopt bool) (*Server, error) {
	if cfg.Embedded && cfg.Needs().Regions { // start as the first region, which then starts the other regions
		cfg = cfg.In(cfg.Regions[0])
	}
	if !adopt && cfg.Postgres.DSN == "" {
		if err := datadir.CheckSecret(cfg.Data, cfg.Auth.Second()); err != nil {
			return nil, err
		}
	}
	s, err := openServer(ctx, cfg, log, adopt)
	if err != nil {
		return nil, err
	}
	s.assembly().RecordFolder(ctx)
	s.settleRules(ctx)
	close(s.announced)
	return s, nil
}

// openServer opens a server that holds its requests until the caller closes s.announced.
func openServer(ctx context.Context, cfg config.Config, log *slog.Logger, adopt bool) (*Server, error) {
	s, err := openWith(ctx, cfg, log, adopt)
	inherited, ok := errors.AsType[*service.InheritedError](err)
	if !ok {
		return s, err
	}
	if !inherited.Notable() {
		return openServer(ctx, inherited.Config, log, adopt)
	}

	log.Info("the store has recorded settings that the configuration does not undo, so they keep their values; `likectl doctor` shows them", "keys", inherited.Keys)
	s, err = openServer(ctx, inherited.Config, log, adopt)
	if err != nil {
		err = fmt.Errorf("%w\nThis start has taken %s from the store; `likectl doctor` prints the lines that undo that", err, strings.Join(inherited.Keys, ", "))
	}
	return s, err
}

func openWith(ctx context.Context, cfg config.Config, log *slog.Logger, adopt bool) (*Server, error) {
	s := &Server{cfg: cfg, log: log, metrics: telemetry.New(), failed: make(chan error, 4), announced: make(chan struct{})}
	s.host = host.Host{Config: cfg, Log: log, RegionMetrics: sync.OnceValue(s.metrics.Regions), Server: s}
	if err := s.start(ctx, adopt); err != nil {
		err = errors.Join(err, s.Close(context.WithoutCancel(ctx)))
		close(s.announced)
		return nil, err
	}
	return s, nil
}

// start has the steps of a server's start. Closing the server undoes them in reverse order.
func (s *Server) start(ctx context.Context, adopt bool) error {
	// Check the configuration before any store is opened. A bad one exits with code 2, which promises that nothing changed.
	if err := s.readConfig(); err != nil {
		return err
	}
	if err := s.checkAuthorizer(ctx); err != nil {
		return err
	}
	if err := s.openGuard(ctx); err != nil {
		return err
	}

	// Set the hooks through which the tier reports.
	if err := s.openHooks(); err != nil {
		return err
	}
	if err := s.trackRecent(); err != nil {
		return err
	}
	if err := s.openTraces(ctx); err != nil {
		return err
	}

	// Open the databases, check them, open the other stores, and assemble the tier.
	a, err := service.Assemble(ctx, s.cfg, service.Options{Serve: true, Register: true, Hooks: s.host.Hooks, Log: s.log})
	if err != nil {
		return err
	}
	if err := s.openTokens(ctx, a, adopt); err != nil {
		return errors.Join(err, a.Close(context.WithoutCancel(ctx)))
	}
	a.WarnMoved(s.cfg)

	// The host now owns the tier. It starts the probes, calls AddHandlers, starts the workers, and follows migrations.
	if err := s.host.Start(ctx, a, &s.opened); err != nil {
		return err
	}
	if err := s.assembly().CheckStart(ctx); err != nil {
		return err
	}

	// Listen. Requests wait until the caller has recorded the server's rules.
	if err := s.openListeners(ctx); err != nil {
		return err
	}
	if err := s.openMetricsListener(ctx); err != nil {
		return err
	}
	s.announceToCommands(ctx)
	return nil
}

// readConfig parses the item types and checks the files of auth.keys.
func (s *Server) readConfig() (err error) {
	if s.types, err = s.cfg.ItemTypes(); err == nil {
		s.keys, err = s.cfg.Auth.Sources()
	}
	return usageerr.Mark(cmp.Or(err, auth.CheckFiles(s.cfg.Auth.Issuer, s.keys)))
}

// openTokens loads the secret and the keys of external token issuers.
func (s *Server) openTokens(ctx context.Context, a *service.Assembly, adopt bool) error {
	if err := a.LoadSecret(ctx, adopt); err != nil {
		return err
	}
	keys := auth.Keys{Sources: s.keys, FileEvery: s.cfg.Auth.FileRefresh, URLEvery: s.cfg.Auth.JWKSRefresh, Log: s.log, Read: s.metrics.KeysRead}
	tokens, err := auth.Open(ctx, service.AuthConfig(s.cfg, a.Secret, s.cfg.Auth.Cache), keys)
	if err != nil {
		return err
	}
	s.tokens = tokens
	s.opened.Push("token keys", tokens.Close)
	return nil
}

// providerStatus reports the identity providers as down until each has given its keys once. Those then outlast an outage.
func (s *Server) providerStatus(since time.Time) func() []breaker.BackendStatus {
	return func() []breaker.BackendStatus {
		unread := s.tokens.Unread()
		if len(unread) == 0 {
			return nil
		}
		means := "the tokens of " + strings.Join(unread, " and ") + " get 503 until jwks_url answers; other requests work"
		return []breaker.BackendStatus{{Name: "identity-provider", Since: since, Means: means}}
	}
}
