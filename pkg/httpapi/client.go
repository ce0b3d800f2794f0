package httpapi

import (
	"context"
	"time"

	"likectl/pkg/admission"
)

// sender is the client of a like or an unlike.
type sender struct {
	conn *conn
	// patience is how long after its arrival the write may still be ordered.
	patience time.Duration
}

// Gone implements [admission.Client]. The request's age covers a process that was paused before it read the request,
// behind a proxy that does not pass on the client's leaving.
func (s *sender) Gone() bool {
	open, silentFor := s.conn.state()
	return !open || silentFor > s.patience
}

// watchClient lets the service drop the request's writes once its client has gone. Under net/http, the request's own
// context tells that.
func (c *call) watchClient(ctx context.Context) context.Context {
	x, ok := c.w.(*exchange)
	if !ok {
		return ctx
	}

	// A request queues, runs, and may get the same time again to defer its writes.
	limits := &c.api.cfg.Limits
	return admission.WithClient(ctx, &sender{conn: x.conn, patience: limits.MaxWait + 2*limits.RequestTimeout})
}
