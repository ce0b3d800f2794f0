package httpapi

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/http"
	"net/netip"

	"likectl/pkg/access/auth"
	"likectl/pkg/access/ratelimit"
	"likectl/pkg/likes"
)

// Rates holds the rate limiters. A nil limiter allows everything.
type Rates struct {
	// IP limits the requests without a valid service token, per client address. Service limits the requests with a
	// service token, per token subject (the sub claim).
	IP, Service *ratelimit.Limiter
	// These limiters apply per user, to valid requests with user tokens. Unlikes have a separate limiter, so that a
	// user who has reached the limit on likes can still unlike.
	Like, Unlike, Save, Unsave, Share *ratelimit.Limiter
	// View applies per user. For requests without a token, it applies per client address.
	View *ratelimit.Limiter
	// NewItem applies to views and shares that would store a new text id. Like View, it counts per user or address.
	NewItem *ratelimit.Limiter

	// Proxies are the networks whose X-Forwarded-For is trusted.
	Proxies []netip.Prefix
	// Refused, if set, is called for every rate-limited request.
	Refused func(bucket string)
}

// of returns the limiter for an operation on a counter.
func (r *Rates) of(counter likes.Counter, op likes.Op) *ratelimit.Limiter {
	switch {
	case counter.IsConfigured() && op == likes.Add:
		return r.View
	case counter.IsConfigured():
		return r.of(likes.Likes, op)
	case counter == likes.Likes && op == likes.Set:
		return r.Like
	case counter == likes.Likes:
		return r.Unlike
	case counter == likes.Saves && op == likes.Set:
		return r.Save
	case counter == likes.Saves:
		return r.Unsave
	case counter == likes.Views:
		return r.View
	default:
		return r.Share
	}
}

// takeRequest applies the rate limit that all routes share, per service token or per client address.
func (c *call) takeRequest(ctx context.Context) (err error) {
	rates := &c.api.cfg.Rates
	switch {
	case c.caller.Scope >= auth.Service:
		_, err = c.take(ctx, rates.Service, "subject", userKey(c.caller.User), 1)
	case rates.IP != nil:
		_, err = c.take(ctx, rates.IP, "address", addrKey(c.client()), 1)
	}
	return err
}

// takeCaller counts up to n writes against the user's rate limit. Without a token, it uses the client's address instead.
// Service tokens are exempt.
func (c *call) takeCaller(ctx context.Context, l *ratelimit.Limiter, n int) (granted int, err error) {
	switch {
	case l == nil, c.caller.Scope >= auth.Service:
		return n, nil
	case c.caller == auth.Identity{}:
		return c.take(ctx, l, "address", addrKey(c.client()), n)
	default:
		return c.take(ctx, l, "user", userKey(c.caller.User), n)
	}
}

// take charges up to n calls to key, and records the remaining quota for the response headers. It returns an error
// unless all were granted.
func (c *call) take(ctx context.Context, l *ratelimit.Limiter, whose, key string, n int) (granted int, err error) {
	if l == nil {
		return n, nil
	}
	granted, d, err := l.TakeUpTo(ctx, key, n)
	if err != nil {
		return 0, fmt.Errorf("limit %s: %w", l.Name(), err)
	}
	c.taken = append(c.taken, d)
	if d.Allowed {
		return granted, nil
	}
	if refused := c.api.cfg.Rates.Refused; refused != nil {
		refused(l.Name())
	}
	wait := ratelimit.Seconds(d.RetryAfter)
	return granted, &problemError{kind: errRate, retry: wait, detail: fmt.Sprintf(
		"the limit %s of this %s is used up; nothing was applied; try again in %d s", l.Name(), whose, wait)}
}

// rateHeaders adds the RateLimit headers. It skips cacheable responses, which
// would show one client's quota to others.
func (c *call) rateHeaders(h http.Header) {
	if len(c.taken) == 0 || c.isShared() {
		return
	}
	policy := c.taken[0].Policy()
	status := c.taken[0].AppendStatus(make([]byte, 0, 64))
	for i := range c.taken[1:] {
		d := &c.taken[1+i]
		policy += ", " + d.Policy()
		status = d.AppendStatus(append(status, ", "...))
	}
	h["Ratelimit-Policy"], h["Ratelimit"] = []string{policy}, []string{string(status)}
}

// userKey returns the rate limiter key of a user, which has 8 bytes.
func userKey(u likes.UserID) string {
	return string(binary.BigEndian.AppendUint64(make([]byte, 0, 8), uint64(u)))
}

// addrKey returns the rate limiter key of an IP address. An IPv6 address is truncated to its /64 network, because one
// subscriber usually controls that whole network (RFC 6177). All invalid addresses share one key.
func addrKey(a netip.Addr) string {
	switch {
	case a.Is4():
		b := a.As4()
		return string(b[:])
	case a.Is6():
		b := a.As16()
		return string(b[:8])
	default:
		return ""
	}
}
