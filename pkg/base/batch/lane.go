package batch

import (
	"context"
	"slices"
	"sync"
	"time"

	"likectl/pkg/likes"
)

// lane is a queue and the goroutine that flushes it.
type lane[Op, Res any] struct {
	batcher *Batcher[Op, Res]
	id      int
	wake    chan struct{} // buffered; signals that the queue is no longer empty, or has a full batch

	flushLock chan struct{} // a lock, held while a batch is flushed
	taken     []*entry[Op, Res]
	ops       []Op
	out       []Res
	due       time.Time // set by Hold: the earliest time at which the current results may be returned

	mu     sync.Mutex
	queue  []*entry[Op, Res]
	closed bool
}

// lead flushes a call's single operation if the lane is idle, and reports whether it did.
func (l *lane[Op, Res]) lead(c *call[Op, Res], by time.Time) bool {
	select {
	case l.flushLock <- struct{}{}:
		defer func() { <-l.flushLock }()
	default:
		return false
	}
	l.mu.Lock()
	busy := l.closed || len(l.queue) > 0
	l.mu.Unlock()
	if busy {
		return false
	}
	l.taken = append(l.taken[:0], &c.entries[0])
	if longest := l.deadline(); by.After(longest) {
		by = longest
	}
	l.flush(by)
	return true
}

// submit queues the operations of c that belong to this lane, starting at c.entries[first]. If the lane is closed or
// has too little room, submit fails all of these operations.
func (l *lane[Op, Res]) submit(c *call[Op, Res], first int, lanes []int) {
	n := 0
	for i := first; i < len(c.entries); i++ {
		if lanes[i] == l.id {
			c.entries[i].queued = true
			n++
		}
	}

	l.mu.Lock()
	if err := l.refusal(n); err != nil {
		l.mu.Unlock()
		for i := first; i < len(c.entries); i++ {
			if lanes[i] == l.id {
				c.entries[i].answer.Err = err
				c.entries[i].finish()
			}
		}
		return
	}
	mustWake := len(l.queue) == 0 || len(l.queue)+n >= l.batcher.cfg.MaxBatch
	for i := first; i < len(c.entries); i++ {
		if lanes[i] == l.id {
			l.queue = append(l.queue, &c.entries[i])
		}
	}
	l.mu.Unlock()

	if mustWake {
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

func (l *lane[Op, Res]) refusal(n int) error {
	if l.closed {
		return likes.Errorf(likes.ErrUnavailable, "shutting down; nothing was applied")
	}
	if waiting := len(l.queue); waiting+n > l.batcher.cfg.MaxQueue {
		return likes.Errorf(likes.ErrOverloaded, "%d operations are waiting already; nothing was applied", waiting)
	}
	return nil
}

// run flushes until the batcher is closed and the queue is empty.
func (l *lane[Op, Res]) run() {
	for {
		l.gather()
		if l.next() {
			continue
		}
		select {
		case <-l.wake:
		case <-l.batcher.stop:
			// Close sets l.closed before it closes the stop channel, so nothing more can be queued.
			if !l.next() {
				return
			}
		}
	}
}

// gather lets the next batch grow; see [Config.Gather].
func (l *lane[Op, Res]) gather() {
	cfg := &l.batcher.cfg
	if cfg.Gather == nil || l.queued() == 0 {
		return
	}
	pause := cfg.Gather()
	if pause <= 0 {
		return
	}
	for over := time.After(pause); l.queued() < cfg.MaxBatch; {
		select {
		case <-l.wake:
		case <-over:
			return
		case <-l.batcher.stop:
			return
		}
	}
}

func (l *lane[Op, Res]) queued() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.queue)
}

// next flushes up to MaxBatch queued entries, and reports whether there were any.
func (l *lane[Op, Res]) next() bool {
	l.flushLock <- struct{}{}
	defer func() { <-l.flushLock }()
	l.take()
	if len(l.taken) == 0 {
		return false
	}
	l.flush(l.deadline())
	return true
}

// deadline returns the deadline for a flush that starts now.
func (l *lane[Op, Res]) deadline() time.Time { return time.Now().Add(l.batcher.cfg.FlushTimeout) }

// take moves up to MaxBatch entries from the head of l.queue to l.taken.
func (l *lane[Op, Res]) take() {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := min(len(l.queue), l.batcher.cfg.MaxBatch)
	l.taken = append(l.taken[:0], l.queue[:n]...)
	rest := copy(l.queue, l.queue[n:])
	clear(l.queue[rest:])
	l.queue = l.queue[:rest]
}

// dropRefused fails the entries of l.taken whose calls Config.Check refuses, and removes them.
func (l *lane[Op, Res]) dropRefused() {
	check := l.batcher.cfg.Check
	if check == nil {
		return
	}

	l.taken = slices.DeleteFunc(l.taken, func(e *entry[Op, Res]) bool {
		c := e.call
		c.checked.Do(func() { c.refusal = check(c.ctx) })
		if c.refusal == nil {
			return false
		}
		e.answer.Err = c.refusal
		e.finish()
		return true
	})
}

// flush runs the flush function on l.taken with the given deadline, and
// delivers the results.
func (l *lane[Op, Res]) flush(by time.Time) {
	l.dropRefused()
	if len(l.taken) == 0 {
		return
	}

	taken, ops, out := l.taken, l.ops[:len(l.taken)], l.out[:len(l.taken)]
	var flight *Flight
	if l.batcher.cfg.Observe != nil {
		flight = &Flight{Lane: l.id, Ops: len(taken), Began: time.Now()}
	}
	err := l.batcher.ctx.Err()
	if err != nil {
		err = likes.Errorf(likes.ErrUnavailable, "shut down before it was sent; nothing was applied")
	} else {
		for i, e := range taken {
			ops[i] = e.op
		}
		err = l.perform(by, ops, out)
	}
	if flight != nil {
		flight.Ended, flight.Err = time.Now(), err
	}
	for i, e := range taken {
		e.flight, e.due = flight, l.due
		if err != nil {
			e.answer.Err = err
		} else {
			e.answer.Res = out[i]
		}
		e.finish()
	}
	clear(taken)
	clear(out)
	l.due = time.Time{}
}

func (l *lane[Op, Res]) perform(by time.Time, ops []Op, out []Res) error {
	ctx, cancel := context.WithDeadline(l.batcher.ctx, by)
	defer cancel()
	return l.batcher.flush(ctx, l.id, ops, out)
}
