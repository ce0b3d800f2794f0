package ratelimit

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/sony/gobreaker/v2"

	"likectl/pkg/likes"
)

// Store holds rate-limit usage that all instances share.
type Store interface {
	// Take atomically charges each call to all of the key's limits, or to none if
	// any is exhausted.
	Take(ctx context.Context, r Request) (Usage, error)
}

// Request is the argument of [Store.Take].
type Request struct {
	// Bucket is the name of the limiter. Key identifies the client, such as a user or an address.
	Bucket, Key string
	// Limits have passed Check, and are never modified.
	Limits []Limit
	// Look is set to check the limits without charging a call.
	Look bool
	// More is the number of further calls to charge, as far as they fit.
	More int
}

// Usage is a key's remaining quota after a Request.
type Usage struct {
	// Allowed means that all calls were granted.
	Allowed bool
	// Windows holds the remaining quota under each of the request's limits, in the same order.
	Windows [MaxWindows]Standing
	// Granted is the number of calls that were charged although not all fit.
	Granted int
}

// Standing is a key's remaining quota under one limit.
type Standing struct {
	Remaining int
	Reset     time.Duration // time until the quota is full
	Wait      time.Duration // time until the next call is allowed
}

// SharedConfig configures access to a Store. Decided, Failed and Log are optional.
type SharedConfig struct {
	// Timeout limits each call to the store.
	Timeout time.Duration
	// OpenFor is how long the circuit breaker stays open before it tries the store again.
	OpenFor time.Duration
	// Decided is called for every decision. Its argument is false if the limiter fell back to local counts.
	Decided func(shared bool)
	// Failed is called for every failed call to the store.
	Failed func(error)
	Log    *slog.Logger
}

// DefaultShared returns settings for a store in the same data centre, which normally responds within a millisecond.
func DefaultShared() SharedConfig {
	return SharedConfig{Timeout: 50 * time.Millisecond, OpenFor: 500 * time.Millisecond}
}

// The circuit breaker opens when at least tripAfter calls fail within the period tripWithin, and these failures make
// up at least 1/tripRatio of all calls. The failures need not be consecutive, so the breaker also opens when only
// one node of the store is down.
const (
	tripAfter  = 3
	tripRatio  = 10
	tripWithin = time.Second
	// warnEvery is the minimum interval between outage warnings.
	warnEvery = time.Minute
)

// errGone marks a call that its caller cancelled. The breaker ignores it.
var errGone = errors.New("the request has ended")

// Shared creates limiters that keep their usage in a Store, so that limits apply across instances. While the store
// is down or slow, each instance falls back to its local counts. No request fails, but N instances may allow up to
// N times the limit.
type Shared struct {
	store   Store
	cfg     SharedConfig
	breaker *gobreaker.CircuitBreaker[Usage]
	warned  atomic.Int64 // Unix nanoseconds of the last warning
	last    atomic.Value // the last failure, as text
	alone   atomic.Bool  // whether the last log line was a warning
}

// NewShared returns a factory for shared limiters, or ErrInvalid.
func NewShared(store Store, cfg SharedConfig) (*Shared, error) {
	if cfg.Timeout <= 0 || cfg.OpenFor <= 0 {
		return nil, likes.Errorf(likes.ErrInvalid, "shared limits: timeout %v, open for %v, want more than 0", cfg.Timeout, cfg.OpenFor)
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	s := &Shared{store: store, cfg: cfg}
	s.breaker = gobreaker.NewCircuitBreaker[Usage](gobreaker.Settings{
		Interval: tripWithin, Timeout: cfg.OpenFor,
		ReadyToTrip: func(c gobreaker.Counts) bool {
			return c.TotalFailures >= tripAfter && c.TotalFailures*tripRatio >= c.Requests
		},
		IsExcluded:    func(err error) bool { return errors.Is(err, errGone) },
		OnStateChange: s.changed,
	})
	return s, nil
}

// New is like the function [New], but the limiter keeps its usage in the shared store. If s is nil, it returns a
// local limiter.
//
// A shared limiter differs in how usage carries over to a new limit. If the limit is lowered, a key keeps the number
// of calls that it has used. If the limit is raised, the key keeps the used fraction: 10 of 10 becomes 100 of 100,
// and the quota refills ten times as fast. While instances have different limits during a rollout, the lower limit
// applies.
func (s *Shared) New(name string, maxKeys int, limits ...Limit) (*Limiter, error) {
	l, err := New(name, maxKeys, limits...)
	if err == nil {
		l.shared = s
	}
	return l, err
}

// ask queries the store. It returns false if the caller must use its local counts.
func (s *Shared) ask(parent context.Context, r Request) (Usage, bool) {
	u, err := s.breaker.Execute(func() (Usage, error) {
		ctx, cancel := context.WithTimeout(parent, s.cfg.Timeout)
		defer cancel()
		u, err := s.store.Take(ctx, r)
		switch {
		case err == nil:
		case parent.Err() != nil:
			err = errGone
		default:
			s.failed(err)
		}
		return u, err
	})
	if s.cfg.Decided != nil {
		s.cfg.Decided(err == nil)
	}
	return u, err == nil
}

func (s *Shared) failed(err error) {
	s.last.Store(err.Error())
	if s.cfg.Failed != nil {
		s.cfg.Failed(err)
	}
}

// changed logs when the breaker opens, at most once per warnEvery, and when it then closes.
func (s *Shared) changed(_ string, _, to gobreaker.State) {
	if to == gobreaker.StateClosed && s.alone.Swap(false) {
		s.cfg.Log.Info("limits are shared among the instances again")
	}
	if to != gobreaker.StateOpen {
		return
	}
	now, before := time.Now().UnixNano(), s.warned.Load()
	if now-before >= int64(warnEvery) && s.warned.CompareAndSwap(before, now) {
		s.alone.Store(true)
		s.cfg.Log.Warn("limits are counted by each instance alone: their shared store is down or slow",
			"timeout", s.cfg.Timeout, "asked_again_every", s.cfg.OpenFor, "error", s.last.Load())
	}
}
