package load

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"
)

// sleeper uses the kernel's sleep, which is accurate to 10 to 60 µs with minimal timer slack. Go's timers can be a
// millisecond late in an idle process. The caller must lock its goroutine to a thread.
type sleeper struct{ offset time.Duration }

// newSleeper returns a sleeper for instants counted from start.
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
		if !errors.Is(err, unix.EINTR) { // the runtime's preemption signals
			return err
		}
	}
}
