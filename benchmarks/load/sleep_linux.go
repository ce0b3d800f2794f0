package load

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"
)

// sleeper sleeps with clock_nanosleep, because Go's timers can be a millisecond late in an idle process. The system
// call is only 10 to 60 µs late if the timer slack, the delay that Linux may add, is minimal. Timer slack is set per
// thread, so the caller must lock its goroutine to a thread.
type sleeper struct{ start time.Time }

// newSleeper returns a sleeper whose wake-up times are relative to start.
func newSleeper(start time.Time) (sleeper, error) {
	// Timer slack is set per thread, and its minimum is 1 ns; see prctl(2).
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0); err != nil {
		return sleeper{}, err
	}
	return sleeper{start}, nil
}

// until sleeps until the given time. It goes by the clock that measures latencies, so that no request is sent early.
func (s sleeper) until(at time.Duration) error {
	for {
		left := at - time.Since(s.start)
		if left <= 0 {
			return nil
		}
		t := unix.NsecToTimespec(int64(left))
		err := unix.ClockNanosleep(unix.CLOCK_MONOTONIC, 0, &t, nil)
		if err != nil && !errors.Is(err, unix.EINTR) { // the Go runtime's preemption signals cause EINTR
			return err
		}
	}
}
