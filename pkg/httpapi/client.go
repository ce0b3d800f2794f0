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

// Gone reports whether the connection is closed, or the request is too old; see [admission.Client]. The age matters if
// the process was paused before it read the request, and a proxy does not pass on the client's disconnect.
func (s *sender) Gone() bool {
	open, silentFor := s.conn.state()
	return !open || silentFor > s.patience
}

// watchClient returns a context with which the service drops the request's writes once its client has gone. Under
// net/http it returns ctx unchanged, because a disconnect cancels that context.
func (c *call) watchClient(ctx context.Context) context.Context {
	x, ok := c.w.(*exchange)
	if !ok {
		return ctx
	}

	// A request queues, runs, and may get the same time again to defer its writes.
	limits := &c.api.cfg.Limits
	return admission.WithClient(ctx, &sender{conn: x.conn, patience: limits.MaxWait + 2*limits.RequestTimeout})
}
