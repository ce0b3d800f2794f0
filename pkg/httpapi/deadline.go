package httpapi

import (
	"context"
	"sync/atomic"
	"time"
)

// deadlines lends contexts with a deadline to requests that begin at about the same
// time. A context of its own, with a timer that is set and stopped, costs a request
// 1.2 µs, a twentieth of all that the server does for a like.
type deadlines struct {
	base context.Context //nolint:containedctx // whose requests share
	now  atomic.Pointer[slot]
}

// slot is the context of the requests of a while.
type slot struct {
	parent  context.Context //nolint:containedctx // it is lent, not kept
	timeout time.Duration
	until   time.Time
	ctx     context.Context //nolint:containedctx // the same
}

// deadlinesKey is the context key for deadlines that requests share.
type deadlinesKey struct{}

// sharing returns a context whose requests share deadlines. One made of it, as of a
// request that is traced, has its own.
func sharing(ctx context.Context) context.Context {
	d := &deadlines{}
	d.base = context.WithValue(ctx, deadlinesKey{}, d)
	return d.base
}

// slots is how many begin in one timeout: a request's time is up to this part of it
// longer.
const slots = 64

// timed is like [context.WithTimeout], but uses a shared deadline if ctx
// provides them.
func timed(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if d, ok := ctx.Value(deadlinesKey{}).(*deadlines); ok && d.base == ctx {
		return d.of(ctx, timeout), func() {}
	}
	return context.WithTimeout(ctx, timeout)
}

// of returns the present slot's context. Two callers that find it over make one
// each, and both are good.
func (d *deadlines) of(parent context.Context, timeout time.Duration) context.Context {
	now := time.Now()
	s := d.now.Load()
	if s != nil && s.parent == parent && s.timeout == timeout && now.Before(s.until) {
		return s.ctx
	}
	ctx, cancel := context.WithTimeout(parent, timeout+timeout/slots)
	context.AfterFunc(ctx, cancel) // nobody knows who is the last one to use it
	d.now.Store(&slot{parent: parent, timeout: timeout, until: now.Add(timeout / slots), ctx: ctx})
	return ctx
}
