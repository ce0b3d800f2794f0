package tiers

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// From tier 3 on, an instance can start while a database is down. Startup steps that need the first database are
// deferred, and run before that database is marked as up.

// errNotAnswered means that the first database was down at startup.
var errNotAnswered = likes.Errorf(likes.ErrUnavailable, "the first database has not answered yet")

// lateSteps holds the deferred startup steps.
type lateSteps struct {
	log *slog.Logger

	mu    sync.Mutex
	steps []func(context.Context) error
	said  string // the last logged failure that needs an operator
}

func (l *lateSteps) add(step func(context.Context) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.steps = append(l.steps, step)
}

// do runs the remaining startup steps. It is part of the first database's health probe, so that database counts as down
// until all steps have succeeded.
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

// admittedClock withholds the reference clock until [Stores.Admit] has succeeded.
type admittedClock struct {
	store.Edges
	admit    func(context.Context) error
	admitted atomic.Bool
}

func (c *admittedClock) Now(ctx context.Context) (time.Time, error) {
	if c.admit != nil && !c.admitted.Load() {
		if err := c.admit(ctx); err != nil {
			return time.Time{}, err
		}
		c.admitted.Store(true)
	}
	return c.Edges.Now(ctx)
}

func unanswered(err error) bool {
	return errors.Is(err, likes.ErrUnavailable) || errors.Is(err, likes.ErrUncertain)
}
