package tiers

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"likectl/pkg/likes"
)

// A database that is away when an instance of tier 3 starts is opened when it is back. What
// a start asks of the first one is asked of it then, before it counts as back.

// errNotAnswered is why nothing is asked of the first database at a start.
var errNotAnswered = likes.Errorf(likes.ErrUnavailable, "the first database has not answered yet")

// lateSteps are what is to be asked.
type lateSteps struct {
	log *slog.Logger

	mu    sync.Mutex
	steps []func(context.Context) error
	said  string // of the last failure that somebody has to mend
}

func (l *lateSteps) add(step func(context.Context) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.steps = append(l.steps, step)
}

// do does those that are left, and is the probe of who waits for them.
func (l *lateSteps) do(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.steps) > 0 {
		if err := l.steps[0](ctx); err != nil {
			if text := err.Error(); !unanswered(err) && text != l.said {
				l.said = text
				l.log.Error("the first database is back, but does not match this instance's configuration; continuing without it", "error", err)
			}
			return err
		}
		l.steps = l.steps[1:]
	}
	return nil
}

func unanswered(err error) bool {
	return errors.Is(err, likes.ErrUnavailable) || errors.Is(err, likes.ErrUncertain)
}
