package batch

import (
	"context"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
)

// call is the state of one Do. It owns its entries, because a lane may still write to them after the caller has
// returned.
type call[Op, Res any] struct {
	entries []entry[Op, Res]
	pending atomic.Int32
	done    chan struct{} // buffered: one signal when pending reaches 0
}

type entry[Op, Res any] struct {
	call   *call[Op, Res]
	op     Op
	answer Answer[Res]
	due    time.Time   // the result is held until this time, if set
	flight *Flight     // the flush that completed it; nil unless Observe is set
	queued bool        // only the submitting goroutine looks at it
	done   atomic.Bool // answer, due and flight may be read
}

func (c *call[Op, Res]) reset(ops []Op) {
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

// finish publishes an entry's result. The order matters: the done flag
// publishes it to a caller that has timed out, and the counter publishes all
// results to a caller that is still waiting.
func (e *entry[Op, Res]) finish() {
	e.done.Store(true)
	if e.call.pending.Add(-1) == 0 {
		e.call.done <- struct{}{}
	}
}

// wait reports whether all entries are done before the context ends.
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

// outwait waits until a finished call's held results are due. It returns false
// if the context ends first.
func (c *call[Op, Res]) outwait(ctx context.Context) bool {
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
