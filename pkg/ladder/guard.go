package ladder

import "context"

// Guard is a circuit breaker for one backend. [Backend] implements it.
type Guard interface {
	// Do runs step once with a timeout, or returns ErrUnavailable immediately if
	// the backend is down. Only ErrUnavailable and ErrUncertain count as backend
	// failures.
	Do(ctx context.Context, step func(context.Context) error) error
	// Up reports whether the breaker is closed.
	Up() bool
}

var _ Guard = (*Backend)(nil)

// Trusted is a Guard that always lets requests through.
type Trusted struct{}

var _ Guard = Trusted{}

// Do implements [Guard].
func (Trusted) Do(ctx context.Context, step func(context.Context) error) error { return step(ctx) }

// Up implements [Guard].
func (Trusted) Up() bool { return true }

// OrTrusted returns g, or [Trusted] if g is nil.
func OrTrusted(g Guard) Guard {
	if g == nil {
		return Trusted{}
	}
	return g
}
