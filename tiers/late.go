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

// An instance can start while a database is down. Startup steps that need the first database are
// deferred, and run before that database is marked as up.

// errNotAnswered means that the first database was down at startup.
var errNotAnswered = likes.Errorf(likes.ErrUnavailable, "the first database has not answered yet")

var errUnchecked = likes.Errorf(likes.ErrUnavailable, "this instance started while the database was down, and has not checked it yet")

// lateSteps holds the deferred startup steps.
type lateSteps struct {
	log     *slog.Logger
	pending atomic.Bool // steps is not empty

	mu    sync.Mutex
	steps []func(context.Context) error
	said  string // the last logged failure that needs an operator
}

func (l *lateSteps) add(step func(context.Context) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.steps = append(l.steps, step)
	l.pending.Store(true)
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
	l.pending.Store(false)
	return nil
}

// before returns a health probe that first runs the remaining steps.
func (l *lateSteps) before(probe func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := l.do(ctx); err != nil {
			return err
		}
		return probe(ctx)
	}
}

// finished fails while steps remain.
func (l *lateSteps) finished(context.Context) error {
	if l.pending.Load() {
		return errUnchecked
	}
	return nil
}

// CheckStarted fails while a request could reach a database that tier 1 or 2 has yet to compare with its configuration.
func (t *Tier) CheckStarted(ctx context.Context) error {
	switch {
	case !t.late.pending.Load(), t.cfg.Needs().Log:
		return nil
	case t.cfg.Needs().Cache && !t.stores.Answered(): // the open circuit breaker leaves only Redis
		return nil
	default:
		return t.late.finished(ctx)
	}
}

// writeProbe is a function that implements [store.WriteProber].
type writeProbe func(context.Context) error

func (p writeProbe) ProbeWrite(ctx context.Context) error { return p(ctx) }

// admittedClock withholds the reference clock until admit has succeeded.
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
