// Package coalesce merges concurrent reads into one round trip. Up to a concurrency limit, reads run
// directly in their callers' goroutines, without delay. Further reads are merged into a batch, which
// starts when a running read ends or the batch is full. A small batch may also overlap slow reads; see [Spares].
//
// Unlike in the singleflight pattern (pkg/serving/localcache), a call never joins a read that has already started. Its result
// therefore reflects all writes that finished before the call. Unlike a write in pkg/base/batch, a read is cancelled once
// all its callers have stopped waiting.
package coalesce

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
)

// maxBatchWait is the longest time that a batch waits for earlier reads, which may be stuck on bad connections.
const maxBatchWait = 50 * time.Millisecond

// burst is how many reads in a row a paced Reader that has been idle starts without a pause.
const burst = 16

// ReadFunc stores the result for keys[i] in out[i]. An error applies to all keys. The function must return when its
// context ends, which happens when all callers have stopped waiting.
type ReadFunc[K comparable, V any] func(ctx context.Context, keys []K, out []V) error

// Reader coalesces the calls of a ReadFunc. It is safe for concurrent use.
type Reader[K comparable, V any] struct {
	read      ReadFunc[K, V]
	maxKeys   int
	semaphore chan struct{} // semaphore for concurrent reads
	// busy is true if the last batched read had several callers. More callers are then likely, so every call joins a
	// batch instead of reading directly.
	busy atomic.Bool
	// interval is the pace of the reads, or 0.
	interval time.Duration
	spares   Spares

	mu   sync.Mutex
	open *group[K, V] // the group that new calls join, or nil
	// at maps each key of the open group to its index. The map is reused, since growing a map costs more than filling it.
	at map[K]int
	// due is the time at which the pace allowed the last read.
	due time.Time
}

// group is a set of calls that share one read.
type group[K comparable, V any] struct {
	keys    []K // the keys of all callers, without duplicates
	waiting int
	cancel  context.CancelFunc
	full    chan struct{} // closed when the group has no room for another call's keys

	done   chan struct{}
	values []V
	err    error
}

// New returns a Reader. The concurrency limits the simultaneous reads, and must be positive. Calls that have to wait
// share a read of up to maxKeys keys. A call with more keys gets its own read.
func New[K comparable, V any](concurrency, maxKeys int, read ReadFunc[K, V]) *Reader[K, V] {
	return &Reader[K, V]{read: read, maxKeys: maxKeys, at: map[K]int{}, semaphore: make(chan struct{}, concurrency)}
}

// Pace makes a busy Reader start one read in each interval, or more if they are full. That bounds the load that a process
// puts on a server which all processes share. A call waits for at most one interval. Call Pace before the first read.
func (r *Reader[K, V]) Pace(interval time.Duration) *Reader[K, V] {
	r.interval = interval
	return r
}

// pause returns how long a new group gathers calls. The caller holds the lock.
func (r *Reader[K, V]) pause() time.Duration {
	if r.interval == 0 {
		return 0
	}
	now := time.Now()
	pause := min(max(r.due.Sub(now)+r.interval, (1-burst)*r.interval), r.interval)
	r.due = now.Add(pause)
	return pause
}

// Read stores the result for keys[i] in out[i]. It returns the read's error, or ErrUnavailable if the context ends
// while waiting.
func (r *Reader[K, V]) Read(ctx context.Context, keys []K, out []V) error {
	if r.interval == 0 && !r.busy.Load() {
		select {
		case r.semaphore <- struct{}{}:
			defer func() { <-r.semaphore }()
			return r.read(ctx, keys, out)
		default:
		}
	}
	g, positions := r.join(ctx, keys)
	select {
	case <-g.done:
	case <-ctx.Done():
		r.leave(g)
		return likes.Errorf(likes.ErrUnavailable, "a read from the store timed out: %w", ctx.Err())
	}
	if g.err != nil {
		return g.err
	}
	for i, at := range positions {
		out[i] = g.values[at]
	}
	return nil
}

// join adds keys to the group that is still accepting calls, or to a new group. It returns the group and the index of
// each key in that group.
func (r *Reader[K, V]) join(ctx context.Context, keys []K) (*group[K, V], []int) {
	positions := make([]int, len(keys))
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open != nil && len(r.open.keys)+len(keys) > r.maxKeys {
		close(r.open.full)
		r.open = nil
	}
	if r.open == nil {
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // the read may outlive its first caller
		r.open = &group[K, V]{keys: make([]K, 0, len(r.at)), cancel: cancel, full: make(chan struct{}), done: make(chan struct{})}
		clear(r.at)
		go r.run(ctx, r.open, r.pause())
	}
	g := r.open
	g.waiting++
	for i, k := range keys {
		at, ok := r.at[k]
		if !ok {
			at = len(g.keys)
			r.at[k], g.keys = at, append(g.keys, k)
		}
		positions[i] = at
	}
	return g, positions
}

// leave removes a caller from g. It cancels the group's read if no caller is left.
func (r *Reader[K, V]) leave(g *group[K, V]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if g.waiting--; g.waiting == 0 {
		r.seal(g)
		g.cancel()
	}
}

// seal closes a group to new callers. The caller holds the lock.
func (r *Reader[K, V]) seal(g *group[K, V]) {
	if r.open == g {
		r.open = nil
	}
}

// admit waits until a group may start its read, and returns the semaphore that it has acquired. A group that is full or has
// waited for too long starts without one. The result ok is false if all callers have left.
func (r *Reader[K, V]) admit(ctx context.Context, g *group[K, V]) (held chan struct{}, ok bool) {
	tooLong := time.After(maxBatchWait)
	var slow <-chan time.Time
	if r.spares.semaphore != nil {
		slow = time.After(overlapAfter)
	}

	var spares chan struct{} // nil until the group may overlap
	for {
		select {
		case r.semaphore <- struct{}{}:
			return r.semaphore, true
		case spares <- struct{}{}:
			return spares, true
		case <-slow:
			if r.callers(g) < manyCallers {
				spares = r.spares.semaphore
			}
		case <-g.full:
			return nil, true
		case <-tooLong:
			return nil, true
		case <-ctx.Done():
			return nil, false
		}
	}
}

func (r *Reader[K, V]) callers(g *group[K, V]) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return g.waiting
}

// run performs a group's read, once the pace and the concurrency limit allow it.
func (r *Reader[K, V]) run(ctx context.Context, g *group[K, V], pause time.Duration) {
	defer g.cancel()
	if pause > 0 {
		select {
		case <-time.After(pause):
		case <-g.full:
		case <-ctx.Done():
			return
		}
	}
	held, ok := r.admit(ctx, g)
	if !ok {
		return
	}
	if held != nil {
		defer func() { <-held }()
	}

	runtime.Gosched() // let other ready goroutines join the group; this costs nothing if there are none
	r.mu.Lock()
	r.seal(g)
	r.busy.Store(g.waiting > 1)
	r.mu.Unlock()
	defer func() {
		if p := recover(); p != nil { // fail the requests instead of crashing the process
			g.err = fmt.Errorf("a shared read panicked: %v\n%s", p, debug.Stack())
		}
		close(g.done)
	}()
	g.values = make([]V, len(g.keys))
	g.err = r.read(ctx, g.keys, g.values)
}
