package httpapi

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/api/httpserver"
	"likectl/pkg/base/admission"
)

// sender is the client of a write.
type sender struct {
	conn *httpserver.Conn
	// patience is how long after its arrival the write may still be ordered.
	patience time.Duration
}

// Gone reports whether the connection is closed, or the request is too old; see [admission.Client]. The age matters if
// the process was paused before it read the request, and a proxy does not pass on the client's disconnect.
func (s *sender) Gone() bool {
	open, silentFor := s.conn.State()
	return !open || silentFor > s.patience
}

// statusHungUp stands in metrics and traces for a request that failed because its client had hung up, as in nginx. It is
// never sent: a client that has only half-closed the connection gets 503, and may retry.
const statusHungUp = 499

// failedByHangUp reports whether the client has caused an error by closing its connection.
func (c *call) failedByHangUp(err error) bool {
	if !errors.Is(err, admission.ErrAbandoned) && !errors.Is(err, context.Canceled) {
		return false
	}
	peer := httpserver.ConnOf(c.w)
	if peer == nil {
		return errors.Is(c.r.Context().Err(), context.Canceled)
	}
	open, _ := peer.State()
	return !open
}

// sender returns the request's client. Under net/http it returns nil, because a disconnect cancels the request's context.
func (c *call) sender() admission.Client {
	peer := httpserver.ConnOf(c.w)
	if peer == nil {
		return nil
	}

	// A request queues, runs, and may get the same time again to defer its writes.
	limits := &c.api.cfg.Limits
	return &sender{conn: peer, patience: limits.MaxWriteWait + 2*limits.RequestTimeout}
}

// watchClient returns a context with which the service drops the request's writes once its client has gone.
func (c *call) watchClient(ctx context.Context) context.Context {
	client := c.sender()
	if client == nil {
		return ctx
	}
	return admission.WithClient(ctx, client)
}
