package httpapi

import (
	"cmp"
	"context"
	"net/http"

	"likectl/pkg/likes"
)

// mutate returns the handler for POST and DELETE on /v1/like and /v1/save.
// Repeating a request returns 200 and changes nothing.
func (a *API) mutate(body shape, counter likes.Counter, op likes.Op) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		e, err := c.decoder().params(body)
		if err != nil {
			return err
		}
		user, err := c.actor(e.user)
		if err != nil {
			return err
		}
		after, err := c.after()
		if err != nil {
			return err
		}
		device, err := c.device(op)
		if err != nil {
			return err
		}

		m := likes.Mutation{Op: op, Edge: likes.Edge{Counter: cmp.Or(e.counter, counter), Item: e.item, User: user}, After: after}
		w := c.writeOne(ctx, m, user, device)
		r := w.result
		if r.Err != nil {
			return r.Err
		}

		if r.Outcome == likes.Accepted {
			c.status = http.StatusAccepted
		}
		if w.unseen {
			c.out = appendUnseen(c.out, counter, r.Outcome)
			return nil
		}
		if !w.deferred { // a deferred write has no version that a read could wait for
			c.like = c.tokenOf(r.Version)
			c.addClearedVersions()
		}
		m.Edge.Counter = counter // the route decides whether the response says "liked" or "saved"
		c.out = a.appendResult(c.out, m, r, !w.countsHidden)
		return nil
	}
}

// appendUnseen appends the response to an unlike of an item that the user may not see.
func appendUnseen(b []byte, counter likes.Counter, o likes.Outcome) []byte {
	w := wordsOf(counter)
	b = appendString(append(b, `{"status":`...), w.status(likes.Clear, o))
	return append(appendBool(append(b, ','), w.now, false), '}')
}

// tokenOf returns a version's token. If encoding fails it returns "", since the write itself has succeeded.
func (c *call) tokenOf(v likes.Version) string {
	var buf [128]byte
	token, err := c.api.cfg.Versions.Append(buf[:0], v)
	if err != nil {
		c.api.cfg.Logger.Error("version token left out", "request_id", c.id, "error", err)
		return ""
	}
	return string(token)
}

// batch handles POST /v1/likes:batch. A malformed entry fails the whole batch.
// Other errors are reported per entry.
func (a *API) batch(ctx context.Context, c *call) error {
	after, err := c.after()
	if err != nil {
		return err
	}
	mutations, err := c.decoder().batch(after)
	if err != nil {
		return err
	}
	device, err := c.device(likes.Set)
	if err != nil {
		return err
	}

	ws := make([]write, len(mutations))
	for i, m := range mutations {
		ws[i] = write{Mutation: m, viewer: m.Edge.User}
	}
	c.write(ctx, ws, device, true)

	var failed failures
	b := c.out
	b = append(b, `{"results":[`...)
	for i := range ws {
		if i > 0 {
			b = append(b, ',')
		}
		r := ws[i].result
		failed.add(r.Err)
		switch {
		case r.Err != nil:
			b = appendJSON(b, entryErrorOf(r.Err))
		case ws[i].unseen:
			b = appendUnseen(b, mutations[i].Edge.Counter, r.Outcome)
		default:
			b = a.appendResult(b, mutations[i], r, !ws[i].countsHidden)
		}
	}
	b = append(b, "]}"...)
	c.out = b
	return failed.of(ctx, c, len(ws))
}
