package tiertest

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/bubbletest"
)

// A read may be old for as long as the bound says, and then of no process.
func TestSoon_HoldsReadsToTheBound(t *testing.T) {
	old := errors.New("old")
	for name, c := range map[string]struct {
		bound     time.Duration
		processes int
		read      func(n int, since time.Duration) error
		caught    bool
	}{
		"at once":                   {0, 1, func(int, time.Duration) error { return nil }, false},
		"old without a bound":       {0, 1, func(n int, _ time.Duration) error { return one(n == 0, old) }, true},
		"old for less":              {time.Second, 3, func(_ int, since time.Duration) error { return one(since < 900*time.Millisecond, old) }, false},
		"old for longer":            {time.Second, 3, func(_ int, since time.Duration) error { return one(since < 1100*time.Millisecond, old) }, true},
		"one of three is always so": {time.Second, 3, func(n int, _ time.Duration) error { return one(n%3 == 1, old) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				watch, done := &watched{TB: t}, make(chan struct{})
				go func() {
					defer close(done)
					w := &webCase{T: watch, web: &web{HTTPTarget: HTTPTarget{Staleness: c.bound, Processes: c.processes}}}
					n, began := -1, time.Now()
					w.soon(func() error { n++; return c.read(n, time.Since(began)) })
				}()
				<-done
				require.Equal(t, c.caught, len(watch.log) > 0, "%q", watch.log)
			})
		})
	}
}

func one(bad bool, err error) error {
	if bad {
		return err
	}
	return nil
}
