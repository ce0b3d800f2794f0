package backlogs

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/store"
)

// stage is one backlog to wait for. The function in its left field returns the backlog's current size. That function
// receives the time at which the previous stage finished.
type stage struct {
	name string
	left func(ctx context.Context, since time.Time) (int64, error)
}

// stages is a sequence of backlogs that must empty in order. It can be polled, so that a user merge can report
// how much is left.
type stages struct {
	rest  []stage
	since time.Time
}

// await waits until all stages have finished. If a backlog stops shrinking, await returns the backlog's size and an error.
func (s *stages) await(ctx context.Context, patience time.Duration) (left int64, err error) {
	for ; len(s.rest) > 0; s.rest, s.since = s.rest[1:], time.Now() {
		if err := store.AwaitBacklog(ctx, patience, func() (int64, error) {
			if left, err = s.rest[0].left(ctx, s.since); err != nil {
				left = 0
			}
			return left, err
		}); err != nil {
			return left, fmt.Errorf("gave up waiting for %s: %w", s.rest[0].name, err)
		}
	}
	return 0, nil
}

func awaitStages(ctx context.Context, all ...stage) error {
	_, err := (&stages{all, time.Now()}).await(ctx, StallTimeout)
	return err
}

// inFlight returns a stage that waits for d, so that requests which began before a merge was announced can finish.
func inFlight(d time.Duration) stage {
	return stage{"running requests", func(_ context.Context, since time.Time) (int64, error) {
		return int64(max(0, d-time.Since(since)+time.Second-1) / time.Second), nil
	}}
}
