//go:build !linux

package load

import "time"

// sleeper sleeps until a given time, using Go's timers.
type sleeper struct{ start time.Time }

func newSleeper(start time.Time) (sleeper, error) { return sleeper{start}, nil }

func (s sleeper) until(at time.Duration) error {
	<-time.After(at - time.Since(s.start))
	return nil
}
