package retry

import "time"

// Pause is an exponential backoff without jitter, for loops that decide themselves when to give up.
type Pause struct {
	// Base is the first pause. Each further pause is twice as long, up to Max.
	Base, Max time.Duration

	last time.Duration
}

// Next returns the length of the next pause.
func (p *Pause) Next() time.Duration {
	p.last = min(max(2*p.last, p.Base), p.Max)
	return p.last
}

// Reset starts again from Base.
func (p *Pause) Reset() { p.last = 0 }
