package httpserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
)

// AdminServer serves the admin listener. It uses net/http, because imports,
// exports and profiles stream their bodies.
type AdminServer struct {
	http     *http.Server
	maxConns int
}

// NewAdminServer returns a server for the handler. It returns ErrInvalid if a limit is out of range.
func NewAdminServer(h http.Handler, cfg ServerConfig, log *slog.Logger) (*AdminServer, error) {
	cfg, err := cfg.withinFileLimit(log)
	if err != nil {
		return nil, err
	}
	return &AdminServer{maxConns: cfg.MaxConns, http: &http.Server{
		Handler:           h,
		ReadHeaderTimeout: cfg.ReadHeaderTimeout,
		ReadTimeout:       cfg.ReadTimeout,
		WriteTimeout:      cfg.WriteTimeout,
		IdleTimeout:       cfg.IdleTimeout,
		MaxHeaderBytes:    cfg.MaxHeader,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}}, nil
}

// Serve accepts connections until Shutdown, then closes the listener.
func (s *AdminServer) Serve(l net.Listener) error {
	err := s.http.Serve(newListener(l, s.maxConns))
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("serve %s: %w", l.Addr(), err)
}

// Shutdown stops listening and waits for requests in flight. If the context
// ends first, it closes their connections and returns an error.
func (s *AdminServer) Shutdown(ctx context.Context) error {
	if err := s.http.Shutdown(ctx); err != nil {
		return errors.Join(fmt.Errorf("stop serving: requests still in flight were cut off: %w", err), s.http.Close())
	}
	return nil
}
