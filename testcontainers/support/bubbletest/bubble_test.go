package bubbletest_test

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/longtest"
)

// Timers fire in whatever goroutine finds them due: with synctest alone this kills the race
// detector on two processors, most times within five seconds.
func TestRun_TimersFireAtOnce(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	for range longtest.Pick(1, 10) {
		bubbletest.Run(t, func(t *testing.T) {
			var all sync.WaitGroup
			for i := range 16 {
				all.Go(func() {
					for j := range 2000 {
						switch (i + j) % 3 {
						case 0:
							ctx, cancel := context.WithTimeout(t.Context(), time.Duration(j%5)*time.Microsecond)
							<-ctx.Done()
							cancel()
						case 1:
							<-time.After(time.Duration(j%3) * time.Microsecond)
						default:
							timer := time.NewTimer(0)
							select {
							case <-timer.C:
							default:
							}
							timer.Reset(time.Duration(j % 2))
							select {
							case <-timer.C:
							case <-time.After(3):
							}
						}
					}
				})
			}
			all.Wait()
		})
	}
	require.Equal(t, before, runtime.GOMAXPROCS(0))
}
