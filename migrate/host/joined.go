package host

import (
	"context"
	"errors"
	"time"

	"likectl/migrate/regionsync"
	"likectl/pkg/retry"
)

// joinCheck keeps an instance unready until its newly joined region has counted its copy, without a gap, and has built
// the Bloom filters.
type joinCheck struct {
	stack *Stack
	// heldBack means that the check keeps the instance unready.
	heldBack    bool
	reportedGap bool
}

// awaitJoin makes the first check before the instance can report ready. If the database is down, the instance may serve,
// and the check is repeated.
func (s *Stack) awaitJoin(ctx context.Context) {
	c := &joinCheck{stack: s}
	if c.passes(ctx) {
		return
	}
	s.Opened.Go(ctx, "counting the copy", func(ctx context.Context) {
		for retry.Sleep(ctx, 200*time.Millisecond) == nil {
			if c.passes(ctx) {
				return
			}
		}
	})
}

func (c *joinCheck) passes(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, warmUp)
	defer cancel()
	t := c.stack.Tier
	isNew, err := regionsync.IsNew(ctx, t.Region())
	if err != nil { // an outage is reported through the degradation mode
		return false
	}
	if isNew {
		c.holdBack()
	}
	left, err := regionsync.Uncounted(ctx, t.Region())
	if errors.Is(err, regionsync.ErrGap) && !c.reportedGap {
		c.holdBack()
		c.stack.host.Log.Error("not ready until this region is repaired", "error", err)
		c.reportedGap = true
	}
	if left > 0 || err != nil {
		return false
	}
	if !c.heldBack {
		return true
	}
	if t.FilterSize != nil {
		if _, bytes := t.FilterSize(); bytes == 0 {
			return false
		}
	}
	c.stack.addWarmUps(-1)
	return true
}

func (c *joinCheck) holdBack() {
	if c.heldBack {
		return
	}
	c.heldBack = true
	c.stack.addWarmUps(1)
	c.stack.host.Log.Info("not ready until this region's aggregators have counted what it was given on joining, and built the Bloom filters")
}
