package breaker

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sony/gobreaker/v2"

	"likectl/pkg/likes"
)

// BackendConfig describes a backend. Instead, Vital and Part are optional.
type BackendConfig struct {
	// Name identifies the backend in /readyz, metrics and logs.
	Name string
	Role Role
	// Means tells operators how an outage affects likes and counts. It starts in
	// lower case and has no final period.
	Means string
	// Instead is an optional function that describes the current effect of an outage. A non-empty result replaces
	// the Means field in [Status] and in the log.
	Instead func() string
	// Vital marks a required backend. While it is down, the process cannot serve and fails its readiness check.
	Vital bool
	// Part is true if this backend is one of several with the same role, each holding a part of the data. As long as
	// one of them is up, an outage of the others degrades the mode only to ReadOnly.
	Part   bool
	Policy Policy
	// Probe is a cheap health check that fails whenever real requests would. Any
	// error counts as a failure. It should honor its context.
	Probe func(context.Context) error
	// NodesDown is optional; see [store.Nodes]. NodeMeans is like Means for the outage of one node.
	NodesDown func() map[string]time.Time
	NodeMeans string
}

// Backend is the circuit breaker for one backend. After an outage, a successful probe by the [Monitor] closes the
// breaker again. A Backend is safe for concurrent use.
type Backend struct {
	cfg     BackendConfig
	breaker *gobreaker.CircuitBreaker[struct{}]

	state   atomic.Pointer[state]
	proven  atomic.Bool           // the backend has responded at least once
	last    atomic.Pointer[error] // the last failure; panics are not recorded
	changed atomic.Bool           // a state change is not yet reported to the monitor
	opened  atomic.Uint64         // number of times that the breaker has opened
	monitor atomic.Pointer[Monitor]

	probing chan error // result of the running probe, or nil; used only by the prober
}

// state is the health of a backend. The backend is up if err is nil.
type state struct {
	since time.Time
	err   error
	cause error // the failure that opened the breaker
}

// errExcluded marks a request that its caller cancelled. The breaker ignores
// it.
var errExcluded = errors.New("the request has ended")

// NewBackend returns a circuit breaker that starts closed, or ErrInvalid for a bad configuration.
func NewBackend(cfg BackendConfig) (*Backend, error) {
	err := cfg.Policy.Check()
	switch {
	case cfg.Name == "" || cfg.Role == 0 || cfg.Means == "" || cfg.Probe == nil:
		err = likes.Errorf(likes.ErrInvalid, "want a name, a role, what it means and a probe")
	case cfg.Role&(cfg.Role-1) != 0:
		err = likes.Errorf(likes.ErrInvalid, "roles %v, want one", cfg.Role)
	}
	if err != nil {
		return nil, likes.Errorf(likes.ErrInvalid, "backend %q: %w", cfg.Name, err)
	}
	b := &Backend{cfg: cfg}
	b.state.Store(&state{since: time.Now()})
	b.breaker = gobreaker.NewCircuitBreaker[struct{}](gobreaker.Settings{
		// Become half-open in time for the next probe.
		Timeout: cfg.Policy.outageProbeInterval() / 2,
		ReadyToTrip: func(c gobreaker.Counts) bool {
			return c.ConsecutiveFailures >= cfg.Policy.TripAfter || !b.proven.Load()
		},
		IsExcluded:    func(err error) bool { return errors.Is(err, errExcluded) },
		OnStateChange: b.moved,
	})
	return b, nil
}

// Name returns the backend's name in /readyz, metrics and logs.
func (b *Backend) Name() string { return b.cfg.Name }

// Up reports whether the circuit breaker lets requests through.
func (b *Backend) Up() bool { return b.state.Load().err == nil }

// Err returns nil if the backend is up. Otherwise it returns an ErrUnavailable with the outage's start, cause and
// effect.
func (b *Backend) Err() error { return b.state.Load().err }

// Cause returns the failure that opened the breaker, without its effect on likes. It returns nil while the backend is up.
func (b *Backend) Cause() error { return b.state.Load().cause }

// refusal is the error for a call that the open circuit breaker rejected.
type refusal struct{ error }

func (r *refusal) Unwrap() error { return r.error }

// Refused reports whether err came from an open circuit breaker, without the
// backend being called.
func Refused(err error) bool {
	var r *refusal
	return errors.As(err, &r)
}

// Do runs step once, with the policy's timeout. While the backend is down, it
// returns [Backend.Err] immediately instead.
//
// ErrUnavailable, ErrUncertain and a timeout (returned as ErrUncertain) count
// as failures. Any other error shows that the backend responds. Cancellation by
// the caller counts as neither, and nor does [ErrOneNode].
func (b *Backend) Do(ctx context.Context, step func(context.Context) error) error {
	if err := b.Err(); err != nil {
		return err // skip the breaker: only probes test for recovery
	}
	return b.execute(ctx, b.cfg.Policy.Timeout, step)
}

// execute runs a step through the breaker.
func (b *Backend) execute(parent context.Context, timeout time.Duration, step func(context.Context) error) (err error) {
	defer b.notifyMonitor()
	ctx, cancel := context.WithTimeout(parent, timeout)
	defer cancel()
	_, refused := b.breaker.Execute(func() (struct{}, error) {
		err = step(ctx)
		return struct{}{}, b.outcome(parent, ctx, &err)
	})
	if errors.Is(refused, gobreaker.ErrOpenState) || errors.Is(refused, gobreaker.ErrTooManyRequests) {
		if err = b.Err(); err == nil { // the backend has just recovered
			err = &refusal{likes.Errorf(likes.ErrUnavailable, "%s: the call was not attempted", b.cfg.Name)}
		}
	}
	return err
}

// outcome classifies a step's result for the breaker, and adds context to its
// error.
func (b *Backend) outcome(parent, ctx context.Context, err *error) error {
	switch {
	case *err == nil:
		b.proven.Store(true)
		return nil
	case parent.Err() != nil, errors.Is(*err, ErrOneNode):
		return errExcluded
	case ctx.Err() != nil && !failed(*err):
		*err = likes.Errorf(likes.ErrUncertain, "%s: no response within %v: %w", b.cfg.Name, b.cfg.Policy.Timeout, *err)
	case !failed(*err):
		b.proven.Store(true)
		return nil
	}
	b.last.Store(err)
	return *err
}

// failed reports whether an error counts as a backend failure.
func failed(err error) bool {
	return errors.Is(err, likes.ErrUnavailable) || errors.Is(err, likes.ErrUncertain)
}

// moved updates b.state when the breaker changes its state. A half-open breaker counts as down until a probe
// succeeds.
func (b *Backend) moved(_ string, from, to gobreaker.State) {
	switch {
	case to == gobreaker.StateClosed:
		b.state.Store(&state{since: time.Now()})
		b.changed.Store(true)
	case from == gobreaker.StateClosed:
		now, cause := time.Now(), errPanicked
		if last := b.last.Load(); last != nil {
			cause = *last
		}
		if errors.Is(cause, likes.ErrUncertain) { // drop ErrUncertain: a rejected call certainly has no effect
			cause = likes.Errorf(likes.ErrUnavailable, "%s", cause.Error())
		}
		b.state.Store(&state{since: now, cause: cause, err: &refusal{likes.Errorf(likes.ErrUnavailable, "%s is down since %s: %s: %w",
			b.cfg.Name, now.UTC().Format(time.RFC3339), b.cfg.Means, cause)}})
		b.opened.Add(1)
		b.changed.Store(true)
	}
}

// notifyMonitor notifies the monitor of a change. It must not be called under the
// breaker's lock.
func (b *Backend) notifyMonitor() {
	if b.changed.Swap(false) {
		if l := b.monitor.Load(); l != nil {
			l.update()
		}
	}
}

var (
	errProbeTimeout = errors.New("timed out")
	errPanicked     = errors.New("a step panicked")
)

// probe runs a health check through the breaker. An open breaker skips it, and
// a half-open one closes on success.
func (b *Backend) probe(ctx context.Context) {
	_ = b.execute(ctx, b.cfg.Policy.ProbeTimeout, func(ctx context.Context) error { // the breaker records the result
		if err := b.ask(ctx); err != nil {
			return likes.Errorf(likes.ErrUnavailable, "probe: %w", err)
		}
		return nil
	})
}

// ask runs the probe. If an earlier probe is still running, it waits for that probe instead, so that a hung
// backend blocks only one goroutine.
func (b *Backend) ask(ctx context.Context) error {
	if b.probing != nil {
		select {
		case <-b.probing: // the result of the earlier probe is out of date
			b.probing = nil
		default:
		}
	}
	if b.probing == nil {
		done := make(chan error, 1)
		b.probing = done
		go func() { done <- b.run(ctx) }()
	}
	select {
	case err := <-b.probing:
		b.probing = nil
		return err
	case <-ctx.Done():
		return errProbeTimeout
	}
}

func (b *Backend) run(ctx context.Context) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("it panicked: %v", r)
		}
	}()
	return b.cfg.Probe(ctx)
}
