package ladder

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sony/gobreaker/v2"

	"likectl/pkg/likes"
)

// BackendConfig is a backend as the process sees it. Only Instead, Vital and Part may be left out.
type BackendConfig struct {
	// Name is what /readyz, metrics and logs call it.
	Name string
	Role Role
	// Means says what it means for likes and counts that it is away, for operators: a
	// sentence without a capital and a full stop.
	Means string
	// Instead says what it means in place of Means if it returns something: what is so at
	// some times only. It is for Status and the log, may be nil, and is called while the backend is away.
	Instead func() string
	// Vital: without it the process serves nothing, and says that it is not ready.
	Vital bool
	// Part: it has a part of the data, and other backends with its role have the others:
	// while some of them are up, the mode is ReadOnly and no worse for those that are not.
	Part   bool
	Policy Policy
	// Probe asks it for a sign of life: something small that fails if steps would. All
	// of its errors count. It should honour its context.
	Probe func(context.Context) error
}

// Backend guards one backend: a circuit breaker around every step, which the probes
// of a [Ladder] close again. It is safe for concurrent use.
type Backend struct {
	cfg     BackendConfig
	breaker *gobreaker.CircuitBreaker[struct{}]

	state   atomic.Pointer[state]
	proven  atomic.Bool           // it has answered once
	last    atomic.Pointer[error] // the last failure; nil: a panic
	changed atomic.Bool           // state went up or down, and the ladder was not told
	opened  atomic.Uint64         // how often it went down
	ladder  atomic.Pointer[Ladder]

	probing chan error // of capacity 1; nil if no probe runs; of the probes alone
}

// state is up if err is nil.
type state struct {
	since time.Time
	err   error
	cause error // the failure that opened the breaker
}

// errExcluded is the outcome that says nothing about the backend: who asked has gone.
var errExcluded = errors.New("the request has ended")

// NewBackend returns the guard of a backend that is taken to be up, or ErrInvalid that
// names the field out of range. A ladder probes it.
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
		// Half open when the next probe comes, and not before.
		Timeout: cfg.Policy.probeAway() / 2,
		ReadyToTrip: func(c gobreaker.Counts) bool {
			return c.ConsecutiveFailures >= cfg.Policy.TripAfter || !b.proven.Load()
		},
		IsExcluded:    func(err error) bool { return errors.Is(err, errExcluded) },
		OnStateChange: b.moved,
	})
	return b, nil
}

// Name returns what /readyz, metrics and logs call the backend.
func (b *Backend) Name() string { return b.cfg.Name }

// Up says whether the backend is asked.
func (b *Backend) Up() bool { return b.state.Load().err == nil }

// Since returns since when Up has said what it says.
func (b *Backend) Since() time.Time { return b.state.Load().since }

// Err returns nil if the backend is up, else an ErrUnavailable that says since when it
// is not, why, and what that means for the data.
func (b *Backend) Err() error { return b.state.Load().err }

// refusal is the error of a step that was not run.
type refusal struct{ error }

func (r *refusal) Unwrap() error { return r.error }

// Refused says whether an error is that of a step that was not run, since its backend was
// away: it says nothing new about the backend.
func Refused(err error) bool {
	var r *refusal
	return errors.As(err, &r)
}

// Do runs a step against the backend once, within the policy's timeout. While the
// backend is away it is not run and the error is that of Err, at once.
//
// A failure is ErrUnavailable, ErrUncertain, or that the timeout has passed, which is
// ErrUncertain. Every other error is an answer, and an end of the caller's context says
// nothing.
func (b *Backend) Do(ctx context.Context, step func(context.Context) error) error {
	if err := b.Err(); err != nil {
		return err // without the breaker: only probes find out whether it is back
	}
	return b.execute(ctx, b.cfg.Policy.Timeout, step)
}

// Retry is Do for a step that may be repeated: every try has the timeout, and failures
// are repeated as the policy says, within the context's deadline and as long as the
// backend is up. The error is that of the last try.
func (b *Backend) Retry(ctx context.Context, step func(context.Context) error) error {
	again := func(err error) bool { return failed(err) && b.Up() }
	return b.cfg.Policy.Retry.Do(ctx, again, func(ctx context.Context) error { return b.Do(ctx, step) })
}

// execute runs a step through the breaker.
func (b *Backend) execute(parent context.Context, timeout time.Duration, step func(context.Context) error) (err error) {
	defer b.tell()
	ctx, cancel := context.WithTimeout(parent, timeout)
	defer cancel()
	_, refused := b.breaker.Execute(func() (struct{}, error) {
		err = step(ctx)
		return struct{}{}, b.outcome(parent, ctx, &err)
	})
	if errors.Is(refused, gobreaker.ErrOpenState) || errors.Is(refused, gobreaker.ErrTooManyRequests) {
		if err = b.Err(); err == nil { // it came back this instant
			err = &refusal{likes.Errorf(likes.ErrUnavailable, "%s: the call was not attempted", b.cfg.Name)}
		}
	}
	return err
}

// outcome returns what a step's end says about the backend, and completes its error.
func (b *Backend) outcome(parent, ctx context.Context, err *error) error {
	switch {
	case *err == nil:
		b.proven.Store(true)
		return nil
	case parent.Err() != nil:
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

// failed says whether an error speaks of a backend that does not work.
func failed(err error) bool {
	return errors.Is(err, likes.ErrUnavailable) || errors.Is(err, likes.ErrUncertain)
}

// moved keeps the state as the breaker has it. Half open is away: it was not shown yet
// that it is back.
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
		b.state.Store(&state{since: now, cause: cause, err: &refusal{likes.Errorf(likes.ErrUnavailable, "%s is down since %s: %s: %w",
			b.cfg.Name, now.UTC().Format(time.RFC3339), b.cfg.Means, cause)}})
		b.opened.Add(1)
		b.changed.Store(true)
	}
}

// tell tells the ladder of a change. Not from within the breaker, whose lock is held
// there.
func (b *Backend) tell() {
	if b.changed.Swap(false) {
		if l := b.ladder.Load(); l != nil {
			l.update()
		}
	}
}

var (
	errSilent   = errors.New("timed out")
	errPanicked = errors.New("a step panicked")
)

// probe asks for a sign of life, through the breaker: an open one is not asked before
// its time, and one that is half open closes if the answer is good.
func (b *Backend) probe(ctx context.Context) {
	_ = b.execute(ctx, b.cfg.Policy.ProbeTimeout, func(ctx context.Context) error { // it is in the state
		if err := b.ask(ctx); err != nil {
			return likes.Errorf(likes.ErrUnavailable, "probe: %w", err)
		}
		return nil
	})
}

// ask runs the probe once, or waits for one that hangs since earlier, so that a backend
// that never answers costs one goroutine and not one a round.
func (b *Backend) ask(ctx context.Context) error {
	if b.probing != nil {
		select {
		case <-b.probing: //nolint:errcheck // that was then: this round asks anew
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
		return errSilent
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
