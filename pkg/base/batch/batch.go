// Package batch turns concurrent operations into one commit: a batch is whatever
// arrived while the previous one was in flight. It needs no
// timer: a lone operation is flushed at once, and the busier the store is, the
// larger the batches get, so that the cost of a durable commit is shared by as
// many operations as wait for it anyway. (The alternative, a flush every few
// milliseconds, makes a quiet service slow and a busy one no faster.)
//
// Operations are spread over lanes; each lane has one flush in flight. Operations in the same lane are applied in the
// order they were submitted.
//
// An operation is in exactly one of these states:
//
//	refused   the lane's queue was full or the batcher closed: never flushed
//	queued    waits for the lane's flush in flight to end
//	in flight part of the lane's present flush
//	held      flushed, and not to be answered yet ([Batcher.Hold])
//	done      answered by the flush function
//
// A caller that leaves before "done" gets likes.ErrUncertain. Its operation is not cancelled.
package batch

import (
	"context"
	"slices"
	"sync"
	"time"

	"likectl/pkg/likes"
)

// Config holds the limits of a Batcher. Every limit is at least 1.
type Config struct {
	// Lanes is the number of flushes that may be in flight at once.
	Lanes int
	// MaxBatch is the maximum number of operations in one flush. Operations have a
	// fixed size, so MaxBatch also limits the size of a flush in bytes.
	MaxBatch int
	// MaxQueue limits the operations queued in a lane. Further ones are rejected
	// immediately, so no operation waits for more than MaxQueue/MaxBatch flushes.
	MaxQueue int
	// FlushTimeout limits the duration of one flush.
	FlushTimeout time.Duration
	// Lead lets Do run the flush in the caller's goroutine, if the call has a single operation and the lane is idle.
	// That saves two goroutine wake-ups, about 5% of the time of a fast commit. Do blocks until such a flush ends, so
	// the flush function must return promptly when its context ends.
	Lead bool
	// Gather, if set, returns how long a lane waits for more operations before it flushes. A full batch ends the wait.
	Gather func() time.Duration
	// Check, if set, receives a call's context once, just before the first of its operations would be flushed. If it
	// returns an error, all operations of that call fail with it, and none is flushed.
	Check func(ctx context.Context) error
	// Observe, if set, is called by Do once for each flush that included operations of that
	// call. It receives Do's context, the time at which the operations were queued, and a
	// description of the flush. Flushes that end after Do has returned are not reported.
	Observe func(ctx context.Context, queued time.Time, f Flight)
}

// Flight describes a completed flush.
type Flight struct {
	// Lane is the lane's number. Ops is the batch size, including other callers' operations.
	Lane, Ops    int
	Began, Ended time.Time
	Err          error
}

// Validate returns an ErrInvalid that names the first limit that is not positive, if there is one.
func (c Config) Validate() error {
	switch {
	case c.Lanes < 1:
		return likes.Errorf(likes.ErrInvalid, "lanes is %d, want at least 1", c.Lanes)
	case c.MaxBatch < 1:
		return likes.Errorf(likes.ErrInvalid, "max batch is %d, want at least 1", c.MaxBatch)
	case c.MaxQueue < 1:
		return likes.Errorf(likes.ErrInvalid, "max queue is %d, want at least 1", c.MaxQueue)
	case c.FlushTimeout <= 0:
		return likes.Errorf(likes.ErrInvalid, "flush timeout is %v, want more than 0", c.FlushTimeout)
	default:
		return nil
	}
}

// FlushFunc performs a lane's batch in order, and stores the result of ops[i]
// in out[i]. Calls for one lane never overlap. A nil error means that every
// operation is durable. Any other error fails all of them.
type FlushFunc[Op, Res any] func(ctx context.Context, lane int, ops []Op, out []Res) error

// Batcher batches operations of type Op, each of which has a result of type Res. It is safe for concurrent use.
type Batcher[Op, Res any] struct {
	cfg   Config
	flush FlushFunc[Op, Res]
	lanes []*lane[Op, Res]
	calls sync.Pool // holds *call values that no lane uses any more

	stop    chan struct{} // closed by the first Close; the lanes then empty their queues and stop
	stopped sync.Once
	ctx     context.Context //nolint:containedctx // parent context of all flushes, which may outlive their callers
	abort   context.CancelFunc
	running sync.WaitGroup
}

// Start returns a Batcher whose lanes run until Close.
func Start[Op, Res any](cfg Config, flush FlushFunc[Op, Res]) (*Batcher[Op, Res], error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	b := &Batcher[Op, Res]{cfg: cfg, flush: flush, stop: make(chan struct{})}
	b.ctx, b.abort = context.WithCancel(context.Background()) //nolint:forbidigo // flushes outlive callers; Close cancels them
	b.calls.New = func() any { return &call[Op, Res]{done: make(chan struct{}, 1)} }
	for i := range cfg.Lanes {
		l := &lane[Op, Res]{
			batcher: b, id: i, wake: make(chan struct{}, 1), flushLock: make(chan struct{}, 1),
			ops: make([]Op, cfg.MaxBatch), out: make([]Res, cfg.MaxBatch),
		}
		b.lanes = append(b.lanes, l)
		b.running.Go(l.run)
	}
	return b, nil
}

// Hold delays the results of the lane's current flush by d, without blocking
// the lane. Only the lane's flush function may call it.
func (b *Batcher[Op, Res]) Hold(lane int, d time.Duration) { b.lanes[lane].due = time.Now().Add(d) }

// Answer is the result of one operation; Res is set if Err is nil.
type Answer[Res any] struct {
	Res Res
	Err error
}

// Do submits each ops[i] to the lane numbered lanes[i], waits for the results, and stores them in out. Operations for
// the same lane are queued together and in order. If the lane's queue has no room for all of them, they all fail with
// likes.ErrOverloaded. If the context ends early, unfinished operations fail with likes.ErrUncertain. When Do runs the
// flush itself ([Config.Lead]), it always waits for that flush to end.
func (b *Batcher[Op, Res]) Do(ctx context.Context, ops []Op, lanes []int, out []Answer[Res]) {
	b.DoWhile(ctx, ops, lanes, out, func() {})
}

// DoWhile is like Do, and calls meanwhile between submitting the operations and waiting for them.
func (b *Batcher[Op, Res]) DoWhile(ctx context.Context, ops []Op, lanes []int, out []Answer[Res], meanwhile func()) {
	c := b.calls.Get().(*call[Op, Res]) //nolint:forcetypeassert // the pool holds nothing else
	c.reset(ctx, ops)
	var queued time.Time
	if b.cfg.Observe != nil {
		queued = time.Now()
	}
	if len(ops) != 1 || !b.lead(ctx, lanes[0], c) {
		for first := range ops {
			if !c.entries[first].queued {
				b.lanes[lanes[first]].submit(c, first, lanes)
			}
		}
	}
	meanwhile()
	if !c.wait(ctx) || !c.waitForHolds(ctx) {
		// Lanes may still write to the call, so it must not go back into the pool.
		c.answerUnfinished(out, context.Cause(ctx))
		b.observe(ctx, queued, c)
		return
	}
	for i := range ops {
		out[i] = c.entries[i].answer
	}
	b.observe(ctx, queued, c)
	c.ctx = nil
	b.calls.Put(c)
}

// lead tries to flush a single operation in the caller's goroutine, and reports whether it did. Such
// a flush is cancelled at the caller's deadline, so lead does not try if the deadline is close.
func (b *Batcher[Op, Res]) lead(ctx context.Context, lane int, c *call[Op, Res]) bool {
	end, ends := ctx.Deadline()
	return b.cfg.Lead && ends && time.Until(end) > b.cfg.FlushTimeout/2 && b.lanes[lane].lead(c, end)
}

// observe calls Config.Observe once for each flush that has completed entries of c.
func (b *Batcher[Op, Res]) observe(ctx context.Context, queued time.Time, c *call[Op, Res]) {
	if b.cfg.Observe == nil {
		return
	}
	var reported []*Flight
	for i := range c.entries {
		e := &c.entries[i]
		if !e.done.Load() || e.flight == nil || slices.Contains(reported, e.flight) {
			continue
		}
		reported = append(reported, e.flight)
		b.cfg.Observe(ctx, queued, *e.flight)
	}
}

// Queued returns how many operations wait in all lanes.
func (b *Batcher[Op, Res]) Queued() int {
	n := 0
	for _, l := range b.lanes {
		n += l.queued()
	}
	return n
}

// Close rejects new operations, flushes the queues and waits for all lanes to stop. If the context ends first, Close
// cancels running flushes, fails queued operations with likes.ErrUnavailable, and returns the context's error. Close
// may be called more than once, and each call waits for the lanes.
func (b *Batcher[Op, Res]) Close(ctx context.Context) error {
	for _, l := range b.lanes {
		l.mu.Lock()
		l.closed = true
		l.mu.Unlock()
	}
	b.stopped.Do(func() { close(b.stop) })
	ended := make(chan struct{})
	go func() {
		b.running.Wait()
		close(ended)
	}()
	select {
	case <-ended:
		b.abort()
		return nil
	case <-ctx.Done():
		b.abort()
		<-ended
		return ctx.Err()
	}
}
