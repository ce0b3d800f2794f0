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
	// Drain calls apply with the oldest mutations, at most max of them. It removes those that succeeded or can
	// never succeed, and returns how many it removed.
	Drain(ctx context.Context, max int, apply ApplyFunc) (int, error)
	// Latest returns the newest queued mutation of an edge.
	Latest(e likes.Edge) (likes.Mutation, bool)
	// Len returns the number of queued mutations.
	Len() int
}

var _ Queue = (*Spool)(nil)

// Replay applies the entries of q, oldest first, until the context ends. It pauses when the queue is empty, a batch
// fails or up() is false. The last argument is an optional callback. After each batch, it receives the number of
// removed entries and any error.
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
