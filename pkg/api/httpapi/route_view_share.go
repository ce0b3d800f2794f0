package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"likectl/pkg/access/abuse"
	"likectl/pkg/access/auth"
	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
)

// tally returns the handler for POST /v1/view and /v1/share. A duplicate event
// returns 200 and is not counted again.
func (a *API) tally(body shape, counter likes.Counter) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		e, err := c.decoder().params(body)
		if err != nil {
			return err
		}
		viewer, err := c.viewer(e.user)
		if err != nil {
			return err
		}
		minted := e.event == likes.EventID{}
		if minted {
			e.event = likes.NewEventID(time.Now())
		}
		m := likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: cmp.Or(e.counter, counter), Item: e.item, User: max(viewer, visibility.Anonymous)}, Event: e.event}
		w := c.writeOne(ctx, m, viewer, abuse.Device{})
		r := w.result
		switch {
		case r.Err != nil && minted:
			return withEventID(r.Err, m.Event)
		case r.Err != nil:
			return r.Err
		case r.Outcome == likes.Accepted:
			c.status = http.StatusAccepted
		}
		c.out = a.appendAdded(c.out, r, !w.countsHidden)
		return nil
	}
}

// optionalActor returns the user behind an event, or 0 for an anonymous request or a
// service that names no user.
func (c *call) optionalActor(named likes.UserID) (likes.UserID, error) {
	switch {
	case c.caller == auth.Identity{} && named != 0:
		return 0, likes.Errorf(likes.ErrInvalid, "user_id: not allowed here: only a service token may name a user")
	case c.caller == auth.Identity{}, c.caller.Scope >= auth.Service && named == 0:
		return 0, nil
	default:
		return c.actor(named)
	}
}

// withEventID adds the generated event id to err if the event may have been counted. The client needs that id to retry
// without counting the event twice.
func withEventID(err error, event likes.EventID) error {
	for _, kind := range []error{likes.ErrUncertain, context.DeadlineExceeded, context.Canceled} {
		if errors.Is(err, kind) {
			return &problemError{kind: err, detail: fmt.Sprintf(
				"the event may have been counted; repeating it is safe with this event_id: %v", event)}
		}
	}
	return err
}

// appendAdded appends the response to a successful Add. It includes the count
// only if shown is true.
func (a *API) appendAdded(b []byte, r likes.Result, shown bool) []byte {
	status := "duplicate"
	switch r.Outcome {
	case likes.Changed:
		status = "counted"
	case likes.Accepted:
		status = "accepted"
	default:
	}
	b = append(append(append(b, `{"status":"`...), status...), '"')
	return append(a.appendCountOf(b, r, shown), '}')
}
