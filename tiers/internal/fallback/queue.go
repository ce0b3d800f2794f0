// Package fallback reads from a database while the caches cannot be used, at tiers 2 to 5.
//
// A database is sized for the reads that the caches let through. If every request went to it, likes and leases would
// starve behind feeds, and the caches could not recover. So an instance has one such statement of each kind in flight, for
// all waiting requests, and pauses between statements while they are slow. A fixed budget would instead degrade requests
// beside an idle database.
package fallback

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/likes"
)

// ErrBusy means that a read got no turn.
var ErrBusy = likes.Errorf(likes.ErrUnavailable, "the caches cannot be used, and the database is busy")

// Turn says how long a read waits for its statement to start.
type Turn int

const (
	// Direct bypasses the queue. It is for times when the caches work.
	Direct Turn = iota
	// Wait waits until the context ends.
	Wait
	// Soon fails with ErrBusy after a moment if the database is busy.
	Soon
	// NowOrLater fails with ErrBusy at once if the database is busy. The keys are still read, to fill the caches. So
	// unlike the other turns, it may also give up on a statement that has started.
	NowOrLater
)

const (
	// soon is the wait of [Soon] at a busy database.
	soon = 60 * time.Millisecond
	// briefly is the wait of [NowOrLater], beyond the network's, before the database is known to be busy.
	briefly = 100 * time.Millisecond
	// stuckAfter is the age at which one statement shows that the database is busy, or hangs.
	stuckAfter = 250 * time.Millisecond
	// laterStatements limits the keys that nobody waits for, in full statements.
	laterStatements = 16
)

// Limits describes a kind of statement.
type Limits struct {
	// MaxKeys limits the keys that share a statement. PerKey is the time that an idle database may take for each.
	MaxKeys int
	PerKey  time.Duration
	Timeout time.Duration
}

// Lookups returns the limits of a statement that reads one row for each key.
func Lookups(timeout time.Duration) Limits {
	return Limits{MaxKeys: 1024, PerKey: 30 * time.Microsecond, Timeout: timeout}
}

// Queue runs one statement at a time for all its callers, oldest first. A caller never joins a statement that has started,
// so its result has all earlier commits. It is safe for concurrent use.
type Queue[K comparable, V any] struct {
	read    coalesce.ReadFunc[K, V]
	limits  Limits
	work    chan struct{} // signals new keys
	full    chan struct{} // signals that callers who cannot give up fill a statement
	stopped chan struct{}

	mu      sync.Mutex
	waiting []*call[K, V]
	// insisting is the number of waiting keys with the turn Wait.
	insisting int
	// later has the keys that nobody waits for, and isLater the same as a set.
	later   []K
	isLater map[K]bool
	// started is when the running statement began, and idleSince when the queue ran out of work. Either may be zero.
	started, idleSince time.Time
	// arrivals is the number of calls since the last statement ended.
	arrivals int
	pace     pace
}

type call[K comparable, V any] struct {
	turn Turn
	keys []K
	// done is closed once the statement has ended.
	done      chan struct{}
	statement *statement[K, V]
}

type statement[K comparable, V any] struct {
	calls  []*call[K, V]
	keys   []K
	index  map[K]int
	values []V
	err    error
}

func (s *statement[K, V]) add(keys []K) {
	for _, k := range keys {
		if _, known := s.index[k]; !known {
			s.index[k] = len(s.keys)
			s.keys = append(s.keys, k)
		}
	}
}

// NewQueue returns a queue, which needs a goroutine for [Queue.Run].
func NewQueue[K comparable, V any](limits Limits, read coalesce.ReadFunc[K, V]) *Queue[K, V] {
	return &Queue[K, V]{
		read: read, limits: limits, isLater: map[K]bool{},
		work: make(chan struct{}, 1), full: make(chan struct{}, 1), stopped: make(chan struct{}),
	}
}

// Read stores the result for keys[i] in out[i].
func (q *Queue[K, V]) Read(ctx context.Context, turn Turn, keys []K, out []V) error {
	if turn == Direct {
		return q.read(ctx, keys, out)
	}
	c := &call[K, V]{turn: turn, keys: keys, done: make(chan struct{})}
	giveUp := q.join(c)
	for {
		select {
		case <-c.done:
			return c.result(out)
		case <-giveUp:
			if q.leave(c) || q.mayAbandon(c) {
				return ErrBusy
			}
		case <-ctx.Done():
			q.leave(c)
			return likes.Errorf(likes.ErrUnavailable, "a read from the store timed out: %w", ctx.Err())
		case <-q.stopped:
			q.leave(c)
			return q.read(ctx, keys, out)
		}
	}
}

func (c *call[K, V]) result(out []V) error {
	s := c.statement
	if s.err != nil {
		return s.err
	}
	for i, k := range c.keys {
		out[i] = s.values[s.index[k]]
	}
	return nil
}

// join queues a call. It returns the timer of its turn, or nil if it has none.
func (q *Queue[K, V]) join(c *call[K, V]) <-chan time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, c)
	q.arrivals++
	signal(q.work)
	if c.turn != Wait {
		return time.After(q.patience(c.turn))
	}
	q.insisting += len(c.keys)
	if q.insisting >= q.limits.MaxKeys {
		signal(q.full)
	}
	return nil
}

func (q *Queue[K, V]) patience(turn Turn) time.Duration {
	stuck := !q.started.IsZero() && time.Since(q.started) >= stuckAfter
	busy := q.pace.busy() && q.idleSince.IsZero()
	switch {
	case stuck:
		return 0
	case turn == Soon && busy:
		return soon
	case turn == Soon:
		return stuckAfter
	case busy:
		return 0
	default:
		return briefly + 2*q.pace.fastest // the running statement, and its own
	}
}

// mayAbandon reports whether a call may leave its running statement. A single caller is no load, and gets its answer.
func (q *Queue[K, V]) mayAbandon(c *call[K, V]) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return c.turn == NowOrLater && q.arrivals > 1
}

// leave withdraws a call. It reports false if the call's statement has started.
func (q *Queue[K, V]) leave(c *call[K, V]) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	at := slices.Index(q.waiting, c)
	if at < 0 {
		return false
	}
	q.remove(at)
	if c.turn != NowOrLater {
		return true
	}
	for _, k := range c.keys {
		if !q.isLater[k] && len(q.later) < laterStatements*q.limits.MaxKeys {
			q.isLater[k] = true
			q.later = append(q.later, k)
		}
	}
	return true
}

func (q *Queue[K, V]) remove(at int) {
	if c := q.waiting[at]; c.turn == Wait {
		q.insisting -= len(c.keys)
	}
	q.waiting = slices.Delete(q.waiting, at, at+1)
}

// Run runs the statements until the context ends. After that, all reads are direct.
func (q *Queue[K, V]) Run(ctx context.Context) {
	defer close(q.stopped)
	for ctx.Err() == nil {
		s := q.next()
		if s == nil {
			select {
			case <-q.work:
			case <-ctx.Done():
			}
			continue
		}
		q.execute(ctx, s)
		if ctx.Err() != nil {
			return
		}
		pause := q.finish(s)
		if pause > 0 {
			select {
			case <-time.After(pause):
			case <-q.full:
			case <-ctx.Done():
			}
		}
	}
}

// next takes the keys of the next statement. It returns nil if there are none.
func (q *Queue[K, V]) next() *statement[K, V] {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting)+len(q.later) == 0 {
		q.idleSince = cmp.Or(q.idleSince, time.Now())
		return nil
	}
	if !q.idleSince.IsZero() {
		q.pace.rested(time.Since(q.idleSince))
		q.idleSince = time.Time{}
	}
	s := &statement[K, V]{index: map[K]int{}}
	for len(q.waiting) > 0 && len(s.keys) < q.limits.MaxKeys {
		c := q.waiting[0]
		q.remove(0)
		c.statement = s
		s.calls = append(s.calls, c)
		s.add(c.keys)
	}
	for len(q.later) > 0 && len(s.keys) < q.limits.MaxKeys {
		s.add(q.later[:1])
		delete(q.isLater, q.later[0])
		q.later = q.later[1:]
	}
	q.started = time.Now()
	return s
}

func (q *Queue[K, V]) execute(ctx context.Context, s *statement[K, V]) {
	ctx, cancel := context.WithTimeout(ctx, q.limits.Timeout)
	defer cancel()
	s.values = make([]V, len(s.keys))
	s.err = q.read(ctx, s.keys, s.values)
}

// finish wakes a statement's callers, and returns the pause before the next one.
func (q *Queue[K, V]) finish(s *statement[K, V]) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, c := range s.calls {
		close(c.done)
	}
	took := time.Since(q.started)
	q.started = time.Time{}
	if s.err == nil {
		q.pace.succeeded(took)
	}
	allowed := time.Duration(len(s.keys)) * q.limits.PerKey
	alone := q.arrivals <= 1 && len(s.calls) == 1 // a single caller waits for each answer, which is pause enough
	q.arrivals = 0
	if !alone && q.pace.isSlow(took-allowed) {
		q.pace.slowDown(took)
	} else {
		q.pace.speedUp()
	}
	if q.insisting >= q.limits.MaxKeys {
		return 0
	}
	return q.pace.next()
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
