package httpapi

import (
	"context"
	"sync/atomic"
	"time"
)

// deadlines shares one timeout context among requests that start at about the same time. A context per request would
// cost 1.2 µs, or 5% of serving a like.
type deadlines struct {
	base context.Context //nolint:containedctx // only requests with exactly this context share deadlines
	now  atomic.Pointer[slot]
}

// slot is the context shared by the requests of one short interval.
type slot struct {
	parent  context.Context //nolint:containedctx // kept only to compare it with each request's context
	timeout time.Duration
	until   time.Time
	ctx     context.Context //nolint:containedctx // shared by many requests
}

// deadlinesKey is the context key for deadlines that requests share.
type deadlinesKey struct{}

// withSharedDeadlines returns a context that makes [withRequestTimeout] share deadlines among requests. This works
// only for the returned context itself. A context derived from it, such as that of a traced request, gets its own
// deadline.
func withSharedDeadlines(ctx context.Context) context.Context {
	d := &deadlines{}
	d.base = context.WithValue(ctx, deadlinesKey{}, d)
	return d.base
}

// slots is the number of intervals into which the request timeout is divided. Requests that start in the same interval
// share a deadline, so a request may get up to one interval of extra time.
const slots = 64

// withRequestTimeout is like [context.WithTimeout]. If ctx comes from [withSharedDeadlines], requests that start at about the
// same time get the same context.
func withRequestTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if d, ok := ctx.Value(deadlinesKey{}).(*deadlines); ok && d.base == ctx {
		return d.of(ctx, timeout), func() {}
	}
	return context.WithTimeout(ctx, timeout)
}

// of returns the shared context for the current interval. Concurrent callers may each create a new context, which is harmless.
func (d *deadlines) of(parent context.Context, timeout time.Duration) context.Context {
	now := time.Now()
	s := d.now.Load()
	if s != nil && s.parent == parent && s.timeout == timeout && now.Before(s.until) {
		return s.ctx
	}
	ctx, cancel := context.WithTimeout(parent, timeout+timeout/slots)
	context.AfterFunc(ctx, cancel) // no request owns ctx, so release it when it expires
	d.now.Store(&slot{parent: parent, timeout: timeout, until: now.Add(timeout / slots), ctx: ctx})
	return ctx
}
