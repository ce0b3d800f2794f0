package breaker

import "context"

// Breaker is a circuit breaker for one backend. [Backend] implements it.
type Breaker interface {
	// Do runs step once with a timeout, or returns ErrUnavailable immediately if
	// the backend is down. Only ErrUnavailable and ErrUncertain count as backend
	// failures.
	Do(ctx context.Context, step func(context.Context) error) error
	// Up reports whether the breaker is closed.
	Up() bool
}

var _ Breaker = (*Backend)(nil)

// Trusted is a Guard that always lets requests through.
type Trusted struct{}

var _ Breaker = Trusted{}

// Do implements [Breaker].
func (Trusted) Do(ctx context.Context, step func(context.Context) error) error { return step(ctx) }

// Up implements [Breaker].
func (Trusted) Up() bool { return true }

// OrTrusted returns g, or [Trusted] if g is nil.
func OrTrusted(g Breaker) Breaker {
	if g == nil {
		return Trusted{}
	}
	return g
}
