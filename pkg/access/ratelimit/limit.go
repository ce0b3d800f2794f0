// Package ratelimit rate-limits keys, such as users or addresses. It uses the generic cell rate algorithm (GCRA) of
// github.com/throttled/throttled.
//
// An idle key may make a burst of calls at once. By default, the burst size equals the limit. The used quota then
// refills at a constant rate: with a limit of 100 per minute, the key regains one call every 0.6 s. The first window
// has both the burst and the refill, so it can admit up to limit + burst - 1 calls.
//
// Usage is kept in memory, unless instances share a [Store]; see [Shared]. A limiter starts no goroutine, and its
// memory is bounded; see [New].
package ratelimit

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/throttled/throttled/v2"

	"likectl/pkg/likes"
)

// Limit allows Max calls per Window.
type Limit struct {
	Max    int
	Window time.Duration
	// Burst is how many calls may come at once, 1 to Max; 0 means Max.
	Burst int
}

// AtOnce returns how many calls a key that has been idle may make at once.
func (l Limit) AtOnce() int { return cmp.Or(l.Burst, l.Max) }

// Upper bounds for a [Limit]. Its window must also be a whole number of seconds, the unit of the HTTP headers.
// MaxCalls ensures that a key regains at most one call per nanosecond.
const (
	MaxWindow = 366 * 24 * time.Hour
	MaxCalls  = 1_000_000_000
	// MaxWindows is the maximum number of limits per key.
	MaxWindows = 4
)

// Check validates the limits of one limiter. It returns ErrInvalid unless there are 1 to MaxWindows limits, each
// in range and with a different window. A Max of 0 is invalid; it does not mean "unlimited".
func Check(limits []Limit) error {
	if len(limits) < 1 || len(limits) > MaxWindows {
		return likes.Errorf(likes.ErrInvalid, "%d limits, want 1 to %d", len(limits), MaxWindows)
	}
	for i, l := range limits {
		if l.Max < 1 || l.Max > MaxCalls {
			return likes.Errorf(likes.ErrInvalid, "limit %d, want 1 to %d", l.Max, MaxCalls)
		}
		if l.Burst < 0 || l.Burst > l.Max {
			return likes.Errorf(likes.ErrInvalid, "burst %d, want 1 to the limit of %d", l.Burst, l.Max)
		}
		if l.Window < time.Second || l.Window > MaxWindow || l.Window%time.Second != 0 {
			return likes.Errorf(likes.ErrInvalid, "window %v, want whole seconds, 1s to %v", l.Window, MaxWindow)
		}
		for _, other := range limits[:i] {
			if other.Window == l.Window {
				return likes.Errorf(likes.ErrInvalid, "window %v: twice", l.Window)
			}
		}
	}
	return nil
}

// interval returns the time in which a key regains the quota for one call.
func (l Limit) interval() time.Duration { return l.Window / time.Duration(l.Max) }

// Limiter tracks usage per key for one named set of limits. It is safe for
// concurrent use.
type Limiter struct {
	name    string
	maxKeys int
	shared  *Shared // nil for a local limiter

	mu      sync.Mutex // held for well under a microsecond per call
	windows []*window
	limits  []Limit // parallel to windows
	policy  string
}

// window is one limit with its state.
type window struct {
	Limit
	name  string // the limit's name in HTTP headers
	store *store
	gcra  *throttled.GCRARateLimiterCtx
}

// New returns a limiter with the given name, or ErrInvalid. Each limit tracks up to maxKeys keys, using about 150
// bytes per key. Beyond that, the least recently used key is evicted, and so regains its full quota.
func New(name string, maxKeys int, limits ...Limit) (*Limiter, error) {
	if maxKeys < 1 {
		return nil, likes.Errorf(likes.ErrInvalid, "%s: max keys %d, want at least 1", name, maxKeys)
	}
	l := &Limiter{name: name, maxKeys: maxKeys}
	if err := l.SetLimits(limits...); err != nil {
		return nil, err
	}
	return l, nil
}

// Name returns the name that was passed to [New].
func (l *Limiter) Name() string { return l.name }

// SetLimits replaces the limits immediately, or returns ErrInvalid. Calls that a key has already made still count.
// For example, a key that has used 5 of 10 calls has none left under a new limit of 3.
//
// Each new limit takes this usage from the shortest old window that is at least as long as its own. If all old
// windows are shorter, it uses the longest.
func (l *Limiter) SetLimits(limits ...Limit) error {
	if err := Check(limits); err != nil {
		return likes.Errorf(likes.ErrInvalid, "%s: %w", l.name, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	windows := make([]*window, 0, len(limits))
	for _, limit := range limits {
		w := &window{Limit: limit, name: policyName(l.name, limit), store: newStore(l.maxKeys)}
		if old := l.nearest(limit.Window); old != nil {
			w.store.carry(old.store, old.Limit, limit)
		}
		var err error
		w.gcra, err = throttled.NewGCRARateLimiterCtx(w.store, throttled.RateQuota{
			MaxRate: throttled.PerDuration(limit.Max, limit.Window), MaxBurst: limit.AtOnce() - 1,
		})
		if err != nil {
			return likes.Errorf(likes.ErrInvalid, "%s: %w", l.name, err)
		}
		windows = append(windows, w)
	}
	l.windows, l.limits, l.policy = windows, slices.Clone(limits), policyOf(windows)
	return nil
}

// nearest returns the shortest current window that has at least the given length. If all are shorter, it returns
// the longest. It returns nil if there are no windows yet.
func (l *Limiter) nearest(length time.Duration) *window {
	var longer, longest *window
	for _, w := range l.windows {
		if w.Window >= length && (longer == nil || w.Window < longer.Window) {
			longer = w
		}
		if longest == nil || w.Window > longest.Window {
			longest = w
		}
	}
	if longer != nil {
		return longer
	}
	return longest
}

// Decision says whether a call is allowed, and holds the key's remaining quota.
type Decision struct {
	Allowed bool
	// RetryAfter is the time until the next call is allowed. It is set only if Allowed is false.
	RetryAfter time.Duration

	policy  string
	windows [MaxWindows]standing
	n       int
}

// standing is a key's remaining quota under one limit.
type standing struct {
	name      string
	remaining int
	reset     time.Duration // time until the quota is full; after a rejection, until the next call is allowed
}

// Take charges one call to each of the key's limits. If any limit is exhausted, it charges none of them. A call
// that a per-minute limit rejects thus does not count against a daily limit.
func (l *Limiter) Take(ctx context.Context, key string) (Decision, error) {
	_, d, err := l.TakeUpTo(ctx, key, 1)
	return d, err
}

// TakeUpTo is like n calls of Take, but asks a shared store only once. It returns how many were granted. The decision
// is Allowed if all were.
func (l *Limiter) TakeUpTo(ctx context.Context, key string, n int) (granted int, d Decision, err error) {
	if n < 1 {
		return 0, d, likes.Errorf(likes.ErrInvalid, "%s: %d calls, want at least 1", l.name, n)
	}
	if l.shared != nil {
		if granted, d, ok := l.ask(ctx, Request{Key: key, More: n - 1}); ok {
			// Charge the local limiter too, so that its usage is up to date if the store goes down. Its
			// decision is ignored.
			_, _, err := l.takeUpTo(ctx, key, granted)
			return granted, d, err
		}
	}
	return l.takeUpTo(ctx, key, n)
}

// takeUpTo is like TakeUpTo, but uses only this instance's usage.
func (l *Limiter) takeUpTo(ctx context.Context, key string, n int) (granted int, d Decision, err error) {
	for ; granted < n; granted++ {
		d, err = l.take(ctx, key)
		if err != nil || !d.Allowed {
			break
		}
	}
	return granted, d, err
}

// ask completes a request and sends it to the shared store. It returns false if the store is unavailable.
func (l *Limiter) ask(ctx context.Context, r Request) (granted int, d Decision, ok bool) {
	l.mu.Lock()
	windows, limits, policy := l.windows, l.limits, l.policy
	l.mu.Unlock()
	r.Bucket = l.name
	r.Limits = limits
	u, ok := l.shared.ask(ctx, r)
	if !ok {
		return 0, d, false
	}
	d = Decision{Allowed: u.Allowed, policy: policy, n: len(windows)}
	for i, w := range windows {
		s := u.Windows[i]
		d.windows[i] = standing{name: w.name, remaining: s.Remaining, reset: s.Reset}
		if !u.Allowed && s.Wait > 0 {
			d.RetryAfter = max(d.RetryAfter, s.Wait)
			d.windows[i].reset = s.Wait
		}
	}
	if u.Allowed {
		return 1 + r.More, d, true
	}
	return u.Granted, d, true
}

// take is like Take, but uses only this instance's usage.
func (l *Limiter) take(ctx context.Context, key string) (Decision, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.windows) > 1 {
		if d, err := l.decide(ctx, key, 0); err != nil || !d.Allowed {
			return d, err
		}
	}
	return l.decide(ctx, key, 1)
}

// Look returns the decision that Take would make, without charging. Use it to
// check several limiters before charging any.
func (l *Limiter) Look(ctx context.Context, key string) (Decision, error) {
	if l.shared != nil {
		if _, d, ok := l.ask(ctx, Request{Key: key, Look: true}); ok {
			return d, nil
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.decide(ctx, key, 0)
}

// decide charges a number of calls to each limit. The quantity is 1, or 0 to check without charging. The caller
// holds mu.
func (l *Limiter) decide(ctx context.Context, key string, quantity int) (Decision, error) {
	d := Decision{Allowed: true, policy: l.policy, n: len(l.windows)}
	for i, w := range l.windows {
		_, r, err := w.gcra.RateLimitCtx(ctx, key, quantity)
		if err != nil {
			return Decision{}, err
		}
		d.windows[i] = standing{name: w.name, remaining: r.Remaining, reset: r.ResetAfter}
		if r.RetryAfter > 0 {
			d.Allowed, d.RetryAfter = false, max(d.RetryAfter, r.RetryAfter)
			d.windows[i].reset = r.RetryAfter
		}
	}
	return d, nil
}
