package server

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/retry"
	"likectl/pkg/config"
)

// ServeAndReport serves until ctx ends. It calls ready with the addresses of the listeners once every backend of every
// embedded region is up, so that the first request is not served in a degraded mode.
func ServeAndReport(ctx context.Context, cfg config.Config, log *slog.Logger, ready func(api, admin string) error) error {
	const checkEvery = 5 * time.Millisecond
	s, err := Open(ctx, cfg, log, false)
	if err != nil {
		return err
	}
	for err == nil && slices.ContainsFunc(s.regions(), (*Server).degraded) {
		err = retry.Sleep(ctx, checkEvery)
	}
	if err == nil {
		err = ready(s.Addr(), s.AdminAddr())
	}
	if err != nil {
		return errors.Join(err, s.Close(context.WithoutCancel(ctx)))
	}
	return s.Serve(ctx)
}

// degraded reports whether a backend is down or has not been checked yet.
func (s *Server) degraded() bool {
	status := s.host.Serving().Monitor.Status()
	down := func(b breaker.BackendStatus) bool { return !b.Up }
	return status.Mode != breaker.Full || slices.ContainsFunc(status.Backends, down)
}
