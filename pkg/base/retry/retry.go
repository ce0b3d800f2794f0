// Package retry retries operations during short outages, so that a long job
// survives a failover.
package retry

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/sethvargo/go-retry"

	"likectl/pkg/likes"
)

// Policy sets the number of retries and their delays.
type Policy struct {
	// Retries is the maximum number of attempts after the first.
	Retries int
	// Base is the first delay. Each further delay is twice as long, up to Max. Jitter shortens each delay by up to
	// half, so that clients do not all retry at the same time.
	Base, Max time.Duration
}

// Check returns ErrInvalid if a field is out of range. The message names the field.
func (p Policy) Check() error {
	switch {
	case p.Retries < 1:
		return likes.Errorf(likes.ErrInvalid, "retries %d, want at least 1", p.Retries)
	case p.Base <= 0 || p.Max < p.Base:
		return likes.Errorf(likes.ErrInvalid, "pauses from %v to %v, want more than 0 and not the second less", p.Base, p.Max)
	}
	return nil
}

// Do runs an idempotent step, and retries it as long as again(err) is true. It gives up when the retries run out
// or the next delay would pass the context's deadline, and returns the step's last error. If the context ends
// during a delay, it returns the context's error.
func (p Policy) Do(ctx context.Context, again func(error) bool, step func(context.Context) error) error {
	pauses := retry.WithMaxRetries(uint64(p.Retries), retry.WithCappedDuration(p.Max, retry.NewExponential(p.Base))) //nolint:gosec // Check rejects a negative Retries
	return retry.Do(ctx, within(ctx, pauses), func(ctx context.Context) error {
		err := step(ctx)
		if err != nil && again(err) {
			return retry.RetryableError(err)
		}
		return err
	})
}

// within adds jitter to the delays. It stops the retries if a delay would end after the context's deadline.
func within(ctx context.Context, pauses retry.Backoff) retry.Backoff {
	return retry.BackoffFunc(func() (time.Duration, bool) {
		pause, stop := pauses.Next()
		if stop {
			return 0, true
		}
		pause -= rand.N(pause/2 + 1)
		if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= pause {
			return 0, true
		}
		return pause, false
	})
}

// Do runs an idempotent step of a long job, with up to six attempts over about 6 s.
func Do(ctx context.Context, step func() error) error {
	walk := Policy{Retries: 5, Base: 200 * time.Millisecond, Max: 3200 * time.Millisecond}
	return walk.Do(ctx, Temporary, func(context.Context) error { return step() })
}

// Temporary reports whether a store's error is worth retrying.
func Temporary(err error) bool {
	return errors.Is(err, likes.ErrUnavailable) || errors.Is(err, likes.ErrOverloaded) || errors.Is(err, likes.ErrUncertain)
}

// Sleep pauses for d. If ctx ends first, it returns the context's error.
func Sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}
