package server

import (
	"context"
	"net/http"

	"likectl/pkg/api/httpserver"
)

// openMetricsListener serves metrics and health checks to other machines. It asks for no token, so no route here may
// change anything, or name an item or a user.
func (s *Server) openMetricsListener(ctx context.Context) error {
	if s.cfg.Metrics.Listen == "" {
		return nil
	}
	// Probes must not wait while a migration holds requests.
	health := func(w http.ResponseWriter, r *http.Request) { s.host.Serving().Admin.ServeHTTP(w, r) }
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", health)
	mux.HandleFunc("GET /readyz", health)
	mux.Handle("GET /metrics", s.metrics.Handler())
	server, err := httpserver.NewAdminServer(mux, s.httpLimits(adminConnections), s.log)
	if err != nil {
		return err
	}
	l, err := s.listen(ctx, "metrics listener", s.cfg.Metrics.Listen, server)
	if err == nil {
		s.log.Info("serving metrics and health checks", "address", l.Addr().String())
	}
	return err
}
