package localcache

import (
	"context"
	"sync"
	"time"

	"likectl/pkg/likes"
)

// Flights lets concurrent callers that want the same keys fetch each of them once.
// It is safe for concurrent use.
type Flights[K comparable, V any] struct {
	fresh time.Duration
	mu    sync.Mutex
	seats map[K]seat[V]
}

// NewFlights returns an empty Flights. A caller shares a running fetch only if that fetch began less than the given
// duration ago. An older fetch could return values that are too stale.
func NewFlights[K comparable, V any](fresh time.Duration) *Flights[K, V] {
	return &Flights[K, V]{fresh: fresh, seats: make(map[K]seat[V])}
}

// Answer is the result of fetching one key.
type Answer[V any] struct {
	Value V
	Err   error
}

// Pick returns the keys at the given indexes.
func Pick[K any](keys []K, at []int) []K {
	some := make([]K, len(at))
	for n, i := range at {
		some[n] = keys[i]
	}
	return some
}

// flight is a running fetch of a batch of keys.
type flight[V any] struct {
	began    time.Time
	finished chan struct{}
	answers  []Answer[V]
}

// seat identifies the fetch that includes a key, and the key's index in that fetch.
type seat[V any] struct {
	flight *flight[V]
	at     int
}

// Do stores the result for keys[i] in out[i]. If another caller is already fetching a key, Do waits for that result
// until ctx ends. For all other keys, Do calls fetch once, in the current goroutine.
//
// The fetch function must use its own timeout instead of ctx, because other callers may be waiting for its result.
func (f *Flights[K, V]) Do(ctx context.Context, keys []K, out []Answer[V], fetch func(keys []K, out []Answer[V])) {
	seats, mine, own := f.assignKeys(keys)
	if own != nil {
		f.runFetch(own, mine, fetch)
	}
	for i, s := range seats {
		select {
		case <-s.flight.finished:
			out[i] = s.flight.answers[s.at]
		default:
			out[i] = s.wait(ctx)
		}
	}
}

func (s seat[V]) wait(ctx context.Context) Answer[V] {
	select {
	case <-s.flight.finished:
		return s.flight.answers[s.at]
	case <-ctx.Done():
		return Answer[V]{Err: likes.Errorf(likes.ErrUnavailable, "a shared fetch timed out: %w", ctx.Err())}
	}
}

// assignKeys assigns each key to a running fetch, or else to a new fetch. It returns the assignments, the keys of the new
// fetch, and the new fetch itself, which may be nil.
func (f *Flights[K, V]) assignKeys(keys []K) (seats []seat[V], mine []K, own *flight[V]) {
	seats = make([]seat[V], len(keys))
	now := time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, k := range keys {
		s, ok := f.seats[k]
		shared := ok && (s.flight == own || now.Sub(s.flight.began) < f.fresh)
		if !shared {
			if own == nil {
				own = &flight[V]{began: now, finished: make(chan struct{})}
				mine = make([]K, 0, len(keys)-i)
			}
			s = seat[V]{flight: own, at: len(mine)}
			f.seats[k] = s
			mine = append(mine, k)
		}
		seats[i] = s
	}
	return seats, mine, own
}

// runFetch calls fetch, and then wakes the callers that wait for the result. It wakes them even if fetch panics.
func (f *Flights[K, V]) runFetch(own *flight[V], keys []K, fetch func([]K, []Answer[V])) {
	own.answers = make([]Answer[V], len(keys))
	done := false
	defer func() {
		for i := range own.answers {
			if !done {
				own.answers[i] = Answer[V]{Err: likes.Errorf(likes.ErrUnavailable, "a shared fetch was aborted")}
			}
		}
		f.mu.Lock()
		for _, k := range keys {
			if f.seats[k].flight == own { // a newer fetch may have taken over the key
				delete(f.seats, k)
			}
		}
		f.mu.Unlock()
		close(own.finished)
	}()
	fetch(keys, own.answers)
	done = true
}
