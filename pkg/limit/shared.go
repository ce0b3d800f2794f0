package limit

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/sony/gobreaker/v2"

	"likectl/pkg/likes"
)

// Store keeps what keys have used of limits where all instances see it.
type Store interface {
	// Take takes one call of the key from every limit, or from none if one of them
	// has none left, in one atomic step.
	Take(ctx context.Context, r Request) (Usage, error)
}

// Request is a question to a Store.
type Request struct {
	// Bucket and Key say whose limits these are.
	Bucket, Key string
	// Limits have passed Check. Nobody changes them; new ones are another slice.
	Limits []Limit
	// Look takes nothing and says what would be.
	Look bool
}

// Usage is how a key stands after a Request.
type Usage struct {
	Allowed bool
	// Windows stand in the order of the request's limits.
	Windows [MaxWindows]Standing
}

// Standing is how a key stands with one limit.
type Standing struct {
	Remaining int
	Reset     time.Duration // until all is back
	Wait      time.Duration // until one is, 0 if there is one
}

// SharedConfig says how a Store is treated. Only Decided, Failed and Log may be
// left out.
type SharedConfig struct {
	// Timeout is for an answer of the store. A request waits no longer than that.
	Timeout time.Duration
	// OpenFor is how long the store is left alone when it fails; then one decision
	// finds out whether it is back.
	OpenFor time.Duration
	// Decided is told of every decision, and whether the store made it.
	Decided func(shared bool)
	// Failed is told of every question that the store did not answer.
	Failed func(error)
	Log    *slog.Logger
}

// DefaultShared returns the configuration of a store in the same data centre: it
// answers in under a millisecond, or is in trouble.
func DefaultShared() SharedConfig {
	return SharedConfig{Timeout: 50 * time.Millisecond, OpenFor: 500 * time.Millisecond}
}

// The store is left alone after tripAfter failures within tripWithin, if they are
// at least one question in tripShare: one shard that is away is then not waited
// for by every request in three.
const (
	tripAfter  = 3
	tripShare  = 10
	tripWithin = time.Second
	// warnEvery bounds how often the log says that the store is away.
	warnEvery = time.Minute
)

// errGone is that of a question whose asker has gone, which says nothing about the
// store.
var errGone = errors.New("the request has ended")

// Shared makes limiters that count in a Store, so that all instances together
// allow what a limit says. While the store is away or slow each instance decides
// alone, on what it has itself let pass: no request fails for want of the store,
// and N instances allow up to N times as much as long as it lasts.
type Shared struct {
	store   Store
	cfg     SharedConfig
	breaker *gobreaker.CircuitBreaker[Usage]
	warned  atomic.Int64 // Unix nanoseconds of the last warning
	last    atomic.Value // the last failure, as text
}

// NewShared returns a maker of limiters, or ErrInvalid.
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
			return c.TotalFailures >= tripAfter && c.TotalFailures*tripShare >= c.Requests
		},
		IsExcluded:    func(err error) bool { return errors.Is(err, errGone) },
		OnStateChange: s.changed,
	})
	return s, nil
}

// New is [New] of a limiter that counts in the store. That of a nil Shared counts
// in its process.
//
// SetLimits holds at once there too, for every key from its next call on. What a
// lower limit leaves used is counted call by call, as in a process. After a raise
// a key has the same share used, not as many calls: with 10 of 10 used, 100 of 100
// are, and one is back 10 times as soon. So instances whose limits differ for a
// while, as they do when a new configuration is rolled out, give nobody calls
// back: together they hold everybody to the lower one.
func (s *Shared) New(name string, maxKeys int, limits ...Limit) (*Limiter, error) {
	l, err := New(name, maxKeys, limits...)
	if err == nil {
		l.shared = s
	}
	return l, err
}

// ask asks the store. It returns false if the process has to decide.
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

// changed logs that the store is left alone, but not every time that one of its
// parts is found to be away still.
func (s *Shared) changed(_ string, _, to gobreaker.State) {
	if to != gobreaker.StateOpen {
		return
	}
	now, before := time.Now().UnixNano(), s.warned.Load()
	if now-before >= int64(warnEvery) && s.warned.CompareAndSwap(before, now) {
		s.cfg.Log.Warn("limits are counted by each instance alone: their shared store does not respond in time",
			"timeout", s.cfg.Timeout, "asked_again_every", s.cfg.OpenFor, "error", s.last.Load())
	}
}
