package host

import (
	"context"
	"errors"
	"time"

	"likectl/migrate/regionsync"
	"likectl/pkg/base/lifecycle"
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
	job := lifecycle.Job{
		Name:    "counting the copy",
		Warning: "could not check whether this region has counted what it was given on joining; retrying",
		Log:     s.host.Log,
		Every:   200 * time.Millisecond,
	}
	err := c.step(ctx)
	if errors.Is(err, lifecycle.ErrDone) {
		return
	}
	job.Report(ctx, err)
	s.Opened.Go(ctx, job.Name, func(ctx context.Context) { job.Run(ctx, c.step) })
}

// step returns [lifecycle.ErrDone] once the check passes.
func (c *joinCheck) step(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, warmUp)
	defer cancel()
	a := c.stack.Assembly
	isNew, err := regionsync.IsNew(ctx, a.Databases.Region())
	if err != nil {
		return err
	}
	if isNew {
		c.holdBack()
	}

	left, err := regionsync.Uncounted(ctx, a.Databases.Region())
	if errors.Is(err, regionsync.ErrGap) {
		if !c.reportedGap {
			c.holdBack()
			c.stack.host.Log.Error("not ready until this region is repaired", "error", err)
			c.reportedGap = true
		}
		return nil // the check itself works
	}
	if left > 0 || err != nil {
		return err
	}

	// The region has counted everything. An instance that was held back also waits for its filters.
	if !c.heldBack {
		return lifecycle.ErrDone
	}
	if a.Tier.FilterSize != nil {
		if _, bytes := a.Tier.FilterSize(); bytes == 0 {
			return nil
		}
	}
	c.stack.addWarmUps(-1)
	return lifecycle.ErrDone
}

func (c *joinCheck) holdBack() {
	if c.heldBack {
		return
	}
	c.heldBack = true
	c.stack.addWarmUps(1)
	c.stack.host.Log.Info("not ready until this region's aggregators have counted what it was given on joining, and built the Bloom filters")
}
