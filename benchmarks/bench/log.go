package bench

import (
	"context"
	"time"

	"likectl/pkg/base/retry"
)

// logWatch samples the database's WAL statistics during a measurement.
type logWatch struct {
	ctx   context.Context //nolint:containedctx // a logWatch lasts only as long as one measurement
	read  func(context.Context) (bytes, flushes int64, err error)
	ready chan struct{}
	// These are the readings at the start of the measurement and at the latest call of step.
	from, last logState
}

type logState struct{ bytes, flushes int64 }

func newLogWatch(ctx context.Context, read func(context.Context) (bytes, flushes int64, err error)) *logWatch {
	return &logWatch{ctx: ctx, read: read, ready: make(chan struct{})}
}

// start takes the first reading after a delay.
func (w *logWatch) start(after time.Duration) {
	go func() {
		defer close(w.ready)
		_ = retry.Sleep(w.ctx, after) // cancellation also stops the run
		w.from, _ = w.now()
		w.last = w.from
	}()
}

// now reads the WAL statistics. It returns false if they are unavailable, and the run continues without them.
func (w *logWatch) now() (logState, bool) {
	if w.read == nil {
		return logState{}, false
	}
	bytes, flushes, err := w.read(w.ctx)
	return logState{bytes, flushes}, err == nil
}

// step returns the WAL written since the last step, or 0 if unknown.
func (w *logWatch) step() (bytes, flushes int64) {
	<-w.ready
	now, ok := w.now()
	if !ok {
		return 0, 0
	}
	before := w.last
	w.last = now
	return since(now, before)
}

// stop returns the total WAL written.
func (w *logWatch) stop() (bytes, flushes int64) {
	<-w.ready
	now, ok := w.now()
	if !ok || w.from == (logState{}) {
		return 0, 0
	}
	return since(now, w.from)
}

func since(now, before logState) (bytes, flushes int64) {
	if now.flushes < 0 {
		return now.bytes - before.bytes, -1
	}
	return now.bytes - before.bytes, now.flushes - before.flushes
}
