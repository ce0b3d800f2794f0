package importer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// Bounds of the exponential backoff between attempts.
const (
	minPause = 20 * time.Millisecond
	maxPause = 2 * time.Second
)

// applyAll applies a batch, and leaves the rows that it could not apply in it. It retries mutations that failed or have
// an unknown outcome, which is safe because replays are idempotent. Cancellation stops the retries but lets the current
// call finish, so that its outcome is known.
func (i *Import) applyAll(ctx context.Context, b *batch) error {
	if err := i.setKeys(ctx, b.keyList(), ids.Create); err != nil {
		return err
	}

	whole := len(b.replays)
	pause := retry.Pause{Base: minPause, Max: maxPause}
	progressAt := time.Now()
	for {
		before := len(b.replays)
		err := i.replaysSize.try(whole, func(rows int) error { return i.applyOnce(ctx, b, min(rows, before)) })
		if len(b.replays) < before {
			pause.Reset()
			progressAt = time.Now()
		}

		switch {
		case len(b.replays) == 0:
			return nil
		case err == nil && ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			continue
		case !retry.Temporary(err):
			return err
		case time.Since(progressAt) > i.config.RetryFor:
			return fmt.Errorf("gave up after %v: %w", i.config.RetryFor, err)
		case len(b.replays) == before:
			i.stalled.Store(new(err.Error()))
		}

		half := pause.Next() / 2
		if retry.Sleep(ctx, half+rand.N(half)) != nil {
			return err
		}
	}
}

// applyOnce makes one attempt to apply the first rows of a batch, and removes those that succeed. It returns one of the
// errors of the others, and prefers a permanent error to a temporary one.
func (i *Import) applyOnce(ctx context.Context, b *batch, rows int) error {
	call, cancel := context.WithTimeout(context.WithoutCancel(ctx), i.config.CallTimeout)
	defer cancel()
	replays := b.replays[:rows]
	results := i.apply(call, replays)
	if len(results) != rows {
		return fmt.Errorf("%d answers to %d replays", len(results), rows)
	}

	// Count the outcomes, and move the failed rows to the front of the batch.
	var err error
	var sum Summary
	uncertain := false
	failed := 0
	var superseded []likes.Mutation
	for n, r := range results {
		if r.Err != nil {
			if err == nil || (retry.Temporary(err) && !retry.Temporary(r.Err)) {
				err = fmt.Errorf("%s: %w", i.name(replays[n].Edge), r.Err)
			}
			uncertain = uncertain || errors.Is(r.Err, likes.ErrUncertain)
			b.replays[failed], b.lines[failed] = b.replays[n], b.lines[n]
			failed++
			continue
		}
		sum.count(r.Outcome)
		if r.Outcome == likes.Superseded && isUndated(&replays[n]) {
			i.undatedSuperseded.Add(1)
		}
		if r.Outcome == likes.Superseded && replays[n].Op == likes.Set {
			superseded = append(superseded, replays[n])
		}
	}
	i.keepContested(call, superseded)
	b.replays = slices.Delete(b.replays, failed, rows)
	b.lines = slices.Delete(b.lines, failed, rows)

	i.done.Add(sum.Applied())
	if sum.Applied() > 0 {
		i.stalled.Store(nil)
	}

	i.mu.Lock()
	defer i.mu.Unlock()
	i.sum.Changed += sum.Changed
	i.sum.Unchanged += sum.Unchanged
	i.sum.Superseded += sum.Superseded
	i.sum.Accepted += sum.Accepted
	i.sum.Uncertain = i.sum.Uncertain || uncertain
	return err
}

// name describes an edge for an error message.
func (i *Import) name(e likes.Edge) string {
	return fmt.Sprintf("%v of %s:%d by user %d", e.Counter, i.reader.types.Name(e.Item.Type), e.Item.ID, e.User)
}

func (s *Summary) count(o likes.Outcome) {
	switch o {
	case likes.Changed:
		s.Changed++
	case likes.Superseded:
		s.Superseded++
	case likes.Accepted:
		s.Accepted++
	case likes.Unchanged:
		s.Unchanged++
	}
}
