package importer

import (
	"context"
	"sync"
	"time"

	"likectl/pkg/base/retry"
)

const (
	// maxHalvings leaves one row of the largest batch, or one of its text ids.
	maxHalvings = 12
	// quickCall is short enough that twice the rows stay well within a store's timeouts.
	quickCall = 500 * time.Millisecond
	// regrowAfter is the time without a failure after which parts grow even if their calls are not quick.
	regrowAfter = time.Minute
)

// partSize decides how much of a batch goes into one call. A slow store cancels a large transaction every time, so each
// failure halves the size. All lanes share it, because the store combines their concurrent calls into one transaction.
// The zero value sends whole batches.
type partSize struct {
	mu       sync.Mutex
	halvings int
	failedAt time.Time
}

// try passes call the number of rows to send of a batch, and adapts that number to the result.
func (p *partSize) try(batch int, call func(rows int) error) error {
	p.mu.Lock()
	used := p.halvings
	p.mu.Unlock()

	began := time.Now()
	err := call(max(1, batch>>used))

	p.mu.Lock()
	defer p.mu.Unlock()
	mayGrow := time.Since(began) < quickCall || time.Since(p.failedAt) > regrowAfter
	switch {
	case used != p.halvings: // a concurrent call has already changed the size
	case retry.Temporary(err):
		p.halvings = min(used+1, maxHalvings)
		p.failedAt = time.Now()
	case err == nil && mayGrow:
		p.halvings = max(used-1, 0)
	}
	return err
}

// inParts calls do for consecutive parts of all, with a timeout. It retries temporary failures, so do must be idempotent.
// Cancelling ctx stops it after the current call.
func inParts[T any](ctx context.Context, size *partSize, timeout time.Duration, all []T, do func(context.Context, []T) error) error {
	rest := all
	next := func(rows int) error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		part := rest[:min(rows, len(rest))]
		if err := do(ctx, part); err != nil {
			return err
		}
		rest = rest[len(part):]
		return nil
	}
	for len(rest) > 0 {
		if err := retry.Do(ctx, func() error { return size.try(len(all), next) }); err != nil {
			return err
		}
	}
	return nil
}
