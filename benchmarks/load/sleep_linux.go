package load

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"
)

// sleeper sleeps with clock_nanosleep, because Go's timers can be a millisecond late in an idle process. The system
// call is only 10 to 60 µs late if the timer slack, the delay that Linux may add, is minimal. Timer slack is set per
// thread, so the caller must lock its goroutine to a thread.
type sleeper struct{ offset time.Duration }

// newSleeper returns a sleeper whose wake-up times are relative to start.
func newSleeper(start time.Time) (sleeper, error) {
	// Timer slack is set per thread, and its minimum is 1 ns; see prctl(2).
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0); err != nil {
		return sleeper{}, err
	}
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		return sleeper{}, err
	}
	return sleeper{time.Duration(now.Nano()) - time.Since(start)}, nil
}

// until sleeps until the given time. It returns at once if that time has passed.
func (s sleeper) until(at time.Duration) error {
	t := unix.NsecToTimespec(int64(s.offset + at))
	for {
		err := unix.ClockNanosleep(unix.CLOCK_MONOTONIC, unix.TIMER_ABSTIME, &t, nil)
		if !errors.Is(err, unix.EINTR) { // the Go runtime's preemption signals cause EINTR
			return err
		}
	}
}
