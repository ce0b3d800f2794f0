package service

import (
	"context"
	"log/slog"

	"likectl/pkg/base/breaker"
)

// StartProbes starts to watch the backends, until the tier closes.
func (a *Assembly) StartProbes(ctx context.Context, log *slog.Logger) (*breaker.Monitor, error) {
	l, err := breaker.StartMonitor(ctx, breaker.MonitorConfig{Settle: breaker.Settle, Spool: a.Tier.Spool, Log: log}, a.Tier.Backends...)
	if err != nil {
		return nil, err
	}
	if a.Migration.Side.Needs().Registers {
		a.local.striped.Store(a)
	}
	a.local.topics.Store(a.Migration.Side.Topic, a)
	a.opened.Push("probes", func(ctx context.Context) error {
		a.local.topics.CompareAndDelete(a.Migration.Side.Topic, a)
		a.local.striped.CompareAndSwap(a, nil)
		return l.Close(ctx)
	})
	return l, nil
}
