package load

import (
	"math/rand/v2"
	"time"
)

// schedule generates the times at which requests are due, relative to the start of the run.
type schedule struct {
	rate   float64 // per second
	burst  Burst
	random *rand.Rand // nil if requests are evenly spaced
	at     float64    // due time of the latest request, in nanoseconds
}

// Burst multiplies the rate periodically.
type Burst struct {
	// Factor multiplies the rate during a burst. 0 disables bursts.
	Factor float64
	// Every is the time from the start of one burst to the start of the next. The first burst starts after that time
	// too. Length is the duration of a burst.
	Every, Length time.Duration
}

// next returns the time at which the next request is due. If s.random is set, the gaps are exponentially distributed.
// That models many independent users (a Poisson process).
func (s *schedule) next() time.Duration {
	rate := s.rate
	if s.burst.Factor > 0 {
		at := time.Duration(s.at)
		if at >= s.burst.Every && at%s.burst.Every < s.burst.Length {
			rate *= s.burst.Factor
		}
	}
	gap := 1e9 / rate
	if s.random != nil {
		gap *= s.random.ExpFloat64()
	}
	s.at += gap
	return time.Duration(s.at)
}
