package httpapi

import (
	"context"
	"sync/atomic"
	"time"

	"likectl/pkg/access/auth"
	"likectl/pkg/access/ratelimit"
	"likectl/pkg/base/admission"
	"likectl/pkg/likes"
)

// checkingService is a service whose Apply begins with reads, and calls [admission.Check] while it waits for them.
type checkingService interface{ ChecksAdmission() }

// refusals holds the time until which users are over a limit, in Unix nanoseconds. Their writes check the limit first, so
// that a flood causes no reads. Users who share an entry only lose a round trip.
type refusals [4096]atomic.Int64

// limitRate applies the rate limits. For a user's single like or unlike it may postpone that, in the returned context.
// Abuse rules count attempts, so with them the limit comes first.
func (c *call) limitRate(ctx context.Context, ws []write) context.Context {
	cfg := &c.api.cfg
	if _, checks := cfg.Service.(checkingService); checks && len(ws) == 1 && ws[0].Op != likes.Add &&
		c.caller.Scope < auth.Service && cfg.Abuse == nil && time.Now().UnixNano() > c.refusedUntil().Load() {
		return admission.WithCheck(ctx, func() error { return c.takeWrite(ctx, &ws[0]) })
	}
	c.limitRateNow(ctx, ws)
	return ctx
}

func (c *call) limitRateNow(ctx context.Context, ws []write) {
	if ws[0].Op == likes.Add { // events have one counter
		c.takeEach(ctx, c.api.cfg.Rates.of(ws[0].Edge.Counter, likes.Add), ws, func(*write) bool { return true })
		return
	}
	for _, w := range remaining(ws) {
		w.result.Err = c.takeWrite(ctx, w)
	}
}

// takeEach charges the selected writes to the caller's limit in one call, and refuses those beyond its quota.
func (c *call) takeEach(ctx context.Context, l *ratelimit.Limiter, ws []write, selected func(*write) bool) {
	wanted := 0
	for _, w := range remaining(ws) {
		if selected(w) {
			wanted++
		}
	}
	if wanted == 0 {
		return
	}
	granted, err := c.takeCaller(ctx, l, wanted)
	for _, w := range remaining(ws) {
		switch {
		case !selected(w):
		case granted > 0:
			granted--
		default:
			w.result.Err = err
		}
	}
}

func (c *call) takeWrite(ctx context.Context, w *write) error {
	_, err := c.takeCaller(ctx, c.api.cfg.Rates.of(w.Edge.Counter, w.Op), 1)
	if err != nil && len(c.taken) > 0 {
		c.refusedUntil().Store(time.Now().Add(c.taken[len(c.taken)-1].RetryAfter).UnixNano())
	}
	return err
}

func (c *call) refusedUntil() *atomic.Int64 {
	return &c.api.refusals[int(c.caller.User)&(len(c.api.refusals)-1)]
}
