package app

import (
	"context"

	"likectl/pkg/telemetry"
	"likectl/pkg/tracing"
)

// openTraces starts the trace exporter. It returns nil if tracing is not configured.
func (s *Server) openTraces(ctx context.Context) (*tracing.Tracing, error) {
	c, on := s.cfg.Telemetry.Tracing(telemetry.ReadBuild().Version, s.log)
	if !on {
		return nil, nil //nolint:nilnil // off is no error
	}
	t, err := tracing.Open(ctx, c)
	if err != nil {
		return nil, err
	}
	s.opened.Push("traces", t.Close)
	return t, nil
}
