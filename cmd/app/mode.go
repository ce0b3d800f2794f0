package app

import (
	"context"

	"likectl/pkg/ladder"
	"likectl/pkg/telemetry"
)

// startLadder follows the tier's backends until the server closes, and shows in which
// mode the process serves.
func (s *Server) startLadder(ctx context.Context, metrics *telemetry.Metrics) (*ladder.Ladder, error) {
	l, err := ladder.Start(ctx, ladder.Config{Settle: ladder.Settle, Spool: s.tier.Spool, Log: s.log}, s.tier.Backends...)
	if err != nil {
		return nil, err
	}
	s.opened.Push("ladder", l.Close)
	metrics.Ladder(l.Status)
	return l, nil
}
