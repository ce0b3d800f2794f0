// Package pace throttles long scans, so that they do not slow down user
// traffic.
package pace

import (
	"context"
	"time"

	"likectl/pkg/base/retry"
)

// Pacer limits work to a rate per second. It does not burst to catch up after a
// stall. It is not safe for concurrent use.
type Pacer struct {
	rate int
	next time.Time
}

// New returns a pacer for a positive rate. The first unit of work needs no wait.
func New(perSecond int) *Pacer { return &Pacer{rate: perSecond, next: time.Now()} }

// Wait records that n units of work are done, and sleeps long enough to keep to the rate. If ctx ends first, it
// returns the context's error.
func (p *Pacer) Wait(ctx context.Context, n int) error {
	now := time.Now()
	p.next = p.next.Add(time.Duration(n) * time.Second / time.Duration(p.rate))
	if p.next.Before(now) {
		p.next = now
	}
	return retry.Sleep(ctx, p.next.Sub(now))
}
