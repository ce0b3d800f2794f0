package batch

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// call is the state of one call to Do. It does not share memory with the caller's
// slices, because a lane may still write results after Do has returned.
type call[Op, Res any] struct {
	entries []entry[Op, Res]
	pending atomic.Int32
	done    chan struct{} // buffered; receives one value when pending reaches 0

	// The first lane that reaches the call asks Config.Check for all of them.
	ctx     context.Context //nolint:containedctx // a lane checks it while Do waits
	checked sync.Once
	refusal error
}

type entry[Op, Res any] struct {
	call   *call[Op, Res]
	op     Op
	answer Answer[Res]
	due    time.Time   // if not zero, the earliest time at which Do may return the result
	flight *Flight     // the flush that completed this entry; nil unless Observe is set
	queued bool        // accessed only by the goroutine that called Do
	done   atomic.Bool // set once the answer, due and flight fields are safe to read
}

func (c *call[Op, Res]) reset(ctx context.Context, ops []Op) {
	c.ctx = ctx
	c.checked = sync.Once{}
	c.refusal = nil

	if cap(c.entries) < len(ops) {
		c.entries = make([]entry[Op, Res], len(ops))
	}
	c.entries = c.entries[:len(ops)]
	for i := range c.entries {
		e := &c.entries[i]
		e.call, e.op, e.answer, e.due, e.flight, e.queued = c, ops[i], Answer[Res]{}, time.Time{}, nil, false
		e.done.Store(false)
	}
	c.pending.Store(int32(len(ops)))
}

// finish makes the entry's result visible to Do. It must set e.done before it decrements the pending
// counter, because Do may reuse the entry as soon as that counter reaches 0. Do needs e.done to find the
// finished entries after a timeout.
func (e *entry[Op, Res]) finish() {
	e.done.Store(true)
	if e.call.pending.Add(-1) == 0 {
		e.call.done <- struct{}{}
	}
}

// wait blocks until all entries are done. It returns false if the context ends first.
func (c *call[Op, Res]) wait(ctx context.Context) bool {
	if len(c.entries) == 0 {
		return true
	}
	select {
	case <-c.done:
		return true
	default:
	}
	select {
	case <-c.done:
		return true
	case <-ctx.Done():
		return false
	}
}

// waitForHolds sleeps until every delay that [Batcher.Hold] put on the call's results
// has passed. All entries must be done. It returns false if the context ends first.
func (c *call[Op, Res]) waitForHolds(ctx context.Context) bool {
	for i := range c.entries {
		if due := c.entries[i].due; !due.IsZero() && retry.Sleep(ctx, time.Until(due)) != nil {
			return false
		}
	}
	return true
}

// answerUnfinished copies the available results and marks the rest as
// uncertain.
func (c *call[Op, Res]) answerUnfinished(out []Answer[Res], cause error) {
	for i := range c.entries {
		if e := &c.entries[i]; e.done.Load() && !time.Now().Before(e.due) {
			out[i] = e.answer
		} else {
			out[i] = Answer[Res]{Err: likes.Errorf(likes.ErrUncertain, "stopped waiting for the commit, which may still succeed: %w", cause)}
		}
	}
}
