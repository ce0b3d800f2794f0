package httpapi

import (
	"errors"
	"fmt"

	"likectl/pkg/access/abuse"
	"likectl/pkg/access/auth"
	"likectl/pkg/access/ratelimit"
	"likectl/pkg/likes"
)

// device parses the device header of a like or save, if abuse rules are configured.
func (c *call) device(op likes.Op) (abuse.Device, error) {
	if c.api.cfg.Abuse == nil || op != likes.Set {
		return abuse.Device{}, nil
	}
	name := c.api.cfg.DeviceHeader
	switch values := c.r.Header[name]; len(values) {
	case 0:
		return abuse.Device{}, nil
	case 1:
		d, err := abuse.ParseDevice(values[0])
		if err != nil {
			err = likes.Errorf(likes.ErrInvalid, "header %s: %w", name, err)
		}
		return d, err
	default:
		return abuse.Device{}, likes.Errorf(likes.ErrInvalid, "header %s: %d of them, want one", name, len(values))
	}
}

// attempt describes a write for the abuse rules. If the client has a service token, its IP address is omitted, because
// that address does not belong to the user.
func (c *call) attempt(w *write, d abuse.Device) abuse.Attempt {
	a := abuse.Attempt{Edge: likes.Edge{Counter: w.Edge.Counter, Item: w.Edge.Item, User: w.viewer}, Device: d}
	if c.caller.Scope < auth.Service {
		a.Addr = c.client()
		a.Network = addrKey(a.Addr)
	}
	return a
}

// abuseProblem turns an exceeded velocity limit into a 429. It adds no RateLimit header. That header would reveal how
// often other users like the item, or that the reputation list has lowered this user's limits.
func abuseProblem(err error) error {
	used, ok := errors.AsType[*abuse.LimitError](err)
	if !ok {
		return err
	}
	wait := ratelimit.Seconds(used.RetryAfter)
	return &problemError{kind: errRate, retry: wait, detail: fmt.Sprintf("%v; nothing was applied; try again in %d s", used, wait)}
}
