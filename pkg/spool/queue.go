package spool

import (
	"context"
	"time"

	"likectl/pkg/likes"
)

// Queue is the part of [Spool] that tiers use. Simulations implement it in
// memory.
type Queue interface {
	// Append stores mutations atomically and durably. They must have fixed clocks or event ids.
	Append(ctx context.Context, ms []likes.Mutation) error
	// Drain passes up to max of the oldest mutations to apply. It removes the
	// ones that succeeded or never can, and returns how many.
	Drain(ctx context.Context, max int, apply ApplyFunc) (int, error)
	// Latest returns the newest mutation of an edge that is in the queue.
	Latest(e likes.Edge) (likes.Mutation, bool)
	// Len returns how many mutations there are.
	Len() int
}

var _ Queue = (*Spool)(nil)

// Replay drains q through apply, oldest first, whenever up returns true. It
// pauses when the queue is empty or a step fails, and runs until the context
// ends. told, if not nil, is called after each step with the number of entries
// removed.
func Replay(ctx context.Context, q Queue, pause time.Duration, up func() bool, apply ApplyFunc, told func(n int, err error)) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		for q.Len() > 0 && up() && ctx.Err() == nil {
			n, err := q.Drain(ctx, likes.MaxApply, apply)
			if told != nil {
				told(n, err)
			}
			if err != nil || n == 0 {
				break
			}
		}
		timer.Reset(pause)
	}
}
