package admission

import (
	"container/list"
	"context"
	"sync"
	"time"

	"likectl/pkg/likes"
)

// QueueConfig holds the limits of a [Queue].
type QueueConfig struct {
	// Places returns how many writes may run at once, at least 1.
	Places func() int
	// MaxWait limits a write's wait.
	MaxWait time.Duration
	// MaxBytes limits the sum of the waiting writes' sizes.
	MaxBytes int
	// StallAfter is how long writes may run without any success, before the queue counts as stalled. That is an outage and
	// no burst, so a write then waits only for StalledWait.
	StallAfter, StalledWait time.Duration
}

// Write describes a write that has to wait.
type Write struct {
	// Arrived is when its wait began.
	Arrived time.Time
	// Bytes is the memory that it holds meanwhile.
	Bytes int
	// Subject names what it changes, or is empty. Writes with one subject run one after the other.
	Subject string
	// Client may be nil. Once it is gone, the write leaves the queue.
	Client Client
}

// Queue lets few writes run, and makes the others wait for their turn. Unlike at a [Gate], the oldest always goes first:
// a late like is still of use. A Queue is safe for concurrent use.
type Queue struct {
	cfg    QueueConfig
	closed chan struct{}
	close  func()

	mu      sync.Mutex
	running int
	waiting list.List // of *Turn, oldest first
	bytes   int
	// subjects are those of the running writes that have waited.
	subjects map[string]bool
	// progress is when a write last succeeded, or began while none ran.
	progress time.Time
	// ended and endedBefore count the writes that have ended in the current second, which began at second, and in the last.
	ended, endedBefore int
	second             time.Time
}

// firstPlaces is how many writes may run before any has ended.
const firstPlaces = 32

// places returns how many writes may run. That is no more than the store has lately finished in a second. A slow store
// would otherwise get more than it can finish in their time, although they could wait.
func (q *Queue) places() int {
	return min(q.cfg.Places(), firstPlaces+max(q.ended, q.endedBefore))
}

// startSecond forgets the writes that have ended before the last second.
func (q *Queue) startSecond(now time.Time) {
	switch age := now.Sub(q.second); {
	case age >= 2*time.Second:
		q.ended, q.endedBefore, q.second = 0, 0, now
	case age >= time.Second:
		q.ended, q.endedBefore, q.second = 0, q.ended, now
	}
}

// Turn is the place of a write that has waited. It is nil for one that has not.
type Turn struct {
	Write
	admitted chan struct{}
	element  *list.Element // nil once admitted
}

// ErrStopping is the error of a closed queue. It also matches [likes.ErrUnavailable].
var ErrStopping = likes.Errorf(likes.ErrUnavailable, "shutting down; nothing was applied")

var errStalled = likes.Errorf(likes.ErrUnavailable, "the writes before this one do not succeed; nothing was applied")

// NewQueue returns an empty queue.
func NewQueue(cfg QueueConfig) *Queue {
	q := &Queue{cfg: cfg, closed: make(chan struct{}), subjects: map[string]bool{}}
	q.close = sync.OnceFunc(func() { close(q.closed) })
	return q
}

// TryEnter admits a write if that takes no wait, and passes no other. After a success, call [Queue.Leave] with a nil turn.
func (q *Queue) TryEnter() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting.Len() > 0 || len(q.subjects) > 0 || q.running >= q.places() {
		return false
	}
	if q.running == 0 {
		q.progress = time.Now()
		q.startSecond(q.progress)
	}
	q.running++
	return true
}

// Enter waits until it is a write's turn. After a success, call [Queue.Leave]. After an error, the write must not be applied.
func (q *Queue) Enter(ctx context.Context, w Write) (*Turn, error) {
	t := &Turn{Write: w, admitted: make(chan struct{})}
	if err := q.join(t); err != nil {
		return nil, err
	}
	if err := q.wait(ctx, t); err != nil {
		q.withdraw(t)
		return nil, err
	}
	return t, nil
}

func (q *Queue) join(t *Turn) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting.Len() > 0 && q.bytes+t.Bytes > q.cfg.MaxBytes {
		return likes.Errorf(likes.ErrOverloaded, "%d writes are waiting already; nothing was applied", q.waiting.Len())
	}
	if q.running == 0 {
		q.progress = time.Now()
	}
	t.element = q.waiting.PushBack(t)
	q.bytes += t.Bytes
	q.admit()
	return nil
}

// wait polls for the reasons to give up, because a closed connection sends no signal.
func (q *Queue) wait(ctx context.Context, t *Turn) error {
	select {
	case <-t.admitted:
		return nil
	default:
	}

	began := time.Now()
	tooLong := time.After(time.Until(t.Arrived.Add(q.cfg.MaxWait)))
	poll := time.Tick(q.cfg.StalledWait)
	for {
		select {
		case <-t.admitted:
			return q.hopeless(t, began)
		case <-poll:
			if err := q.hopeless(t, began); err != nil {
				return err
			}
		case <-tooLong:
			return likes.Errorf(likes.ErrOverloaded, "the write has waited for its turn for %v; nothing was applied", q.cfg.MaxWait)
		case <-q.closed:
			return ErrStopping
		case <-ctx.Done():
			return Abandoned(ctx)
		}
	}
}

// hopeless returns an error if a write has lost its client, or has waited long enough for a stalled queue.
func (q *Queue) hopeless(t *Turn, began time.Time) error {
	if t.Client != nil && t.Client.Gone() {
		return ErrAbandoned
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	if time.Since(q.progress) >= q.cfg.StallAfter && time.Since(began) >= q.cfg.StalledWait {
		return errStalled
	}
	return nil
}

// withdraw removes a write that has given up, and may have been admitted meanwhile.
func (q *Queue) withdraw(t *Turn) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t.element != nil {
		q.remove(t)
	} else {
		q.release(t)
	}
}

// Leave ends a running write.
func (q *Queue) Leave(t *Turn, succeeded bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	q.startSecond(now)
	q.ended++
	if succeeded {
		q.progress = now
	}
	q.release(t)
}

func (q *Queue) release(t *Turn) {
	q.running--
	if t != nil {
		delete(q.subjects, t.Subject)
	}
	q.admit()
}

// admit gives the free places to the oldest writes whose subjects are free.
func (q *Queue) admit() {
	for next := q.waiting.Front(); next != nil && q.running < q.places(); {
		t, _ := next.Value.(*Turn)
		next = next.Next()
		if q.subjects[t.Subject] {
			continue
		}

		if t.Subject != "" {
			q.subjects[t.Subject] = true
		}
		q.remove(t)
		q.running++
		close(t.admitted)
	}
}

func (q *Queue) remove(t *Turn) {
	q.waiting.Remove(t.element)
	t.element = nil
	q.bytes -= t.Bytes
}

// Close refuses the writes that wait, and all that would have to.
func (q *Queue) Close() { q.close() }

// Waiting returns the number of waiting writes.
func (q *Queue) Waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting.Len()
}
