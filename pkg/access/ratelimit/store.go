package ratelimit

import (
	"context"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/throttled/throttled/v2"
)

// store holds, for each key, the time at which its quota is full again. The rate-limiting algorithm, GCRA, calls
// this the theoretical arrival time. Package throttled has a similar store, but it cannot carry usage over to a new
// limit, and it allocates memory to wrap each key in an interface.
//
// Callers hold the limiter's mutex.
type store struct {
	keys  *simplelru.LRU[string, int64] // Unix nanoseconds
	start time.Time
}

var _ throttled.GCRAStoreCtx = (*store)(nil)

func newStore(maxKeys int) *store {
	keys, err := simplelru.NewLRU[string, int64](maxKeys, nil)
	if err != nil {
		panic(err) // unreachable: New has validated the size
	}
	return &store{keys: keys, start: time.Now()}
}

// now returns the time by the monotonic clock, so that setting the system clock
// back does not lock users out.
func (s *store) now() time.Time { return s.start.Add(time.Since(s.start)) }

// GetWithTime returns the key's value and the current time. The value is -1 if the key is unknown.
func (s *store) GetWithTime(_ context.Context, key string) (int64, time.Time, error) {
	at, ok := s.keys.Get(key)
	if !ok {
		at = -1
	}
	return at, s.now(), nil
}

// SetIfNotExistsWithTTL adds a key. It ignores the TTL, because an expired key
// behaves like a missing one and is eventually evicted.
func (s *store) SetIfNotExistsWithTTL(_ context.Context, key string, at int64, _ time.Duration) (bool, error) {
	if s.keys.Contains(key) {
		return false, nil
	}
	s.keys.Add(key, at)
	return true, nil
}

// CompareAndSwapWithTTL replaces a key's value if it is still the old one.
func (s *store) CompareAndSwapWithTTL(_ context.Context, key string, old, at int64, _ time.Duration) (bool, error) {
	if v, ok := s.keys.Peek(key); !ok || v != old {
		return false, nil
	}
	s.keys.Add(key, at)
	return true, nil
}

// carry copies each key's usage from another store, capped at the new limit.
func (s *store) carry(from *store, old, limit Limit) {
	was, now := from.now(), s.now()
	for _, key := range from.keys.Keys() { // oldest first, to preserve the LRU order
		at, _ := from.keys.Peek(key)
		left := time.Unix(0, at).Sub(was)
		if left <= 0 {
			continue
		}
		used := float64(left) / float64(old.interval())
		left = time.Duration(min(used*float64(limit.interval()), float64(limit.interval())*float64(limit.AtOnce())))
		s.keys.Add(key, now.Add(left).UnixNano())
	}
}
