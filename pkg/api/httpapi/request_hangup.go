package httpapi

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/api/httpserver"
	"likectl/pkg/base/admission"
)

// sender is the client of a write.
type sender struct{ conn *httpserver.Conn }

// Gone implements [admission.Client].
func (s sender) Gone() bool {
	open, _ := s.conn.State()
	return !open
}

// arrival returns when a request reached this machine, which is long ago if the process was paused. It fails if the client
// has gone already, because the network or a proxy may then have held the request for any time.
func (c *call) arrival() (time.Time, error) {
	peer := httpserver.ConnOf(c.w)
	if peer == nil {
		return time.Now(), nil
	}

	open, silentFor := peer.State()
	if !open || silentFor > c.api.cfg.Limits.longestWrite() {
		return time.Time{}, admission.ErrAbandoned
	}
	return time.Now().Add(-silentFor), nil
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
	return sender{peer}
}
