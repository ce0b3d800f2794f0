package pace_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/pace"
	"likectl/testcontainers/support/bubbletest"
)

// work returns how long steps of 10 ms take with their rests.
func work(t *testing.T, share *pace.Share, steps int) time.Duration {
	t.Helper()
	const step = 10 * time.Millisecond
	began := time.Now()
	for range steps {
		time.Sleep(step)
		share.Charge(step)
		require.NoError(t, share.Rest(t.Context()))
	}
	return time.Since(began)
}

func TestAShareRestsInProportion(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		require.Equal(t, 5*time.Second, work(t, &pace.Share{OneIn: 100}, 5))
		require.Equal(t, 50*time.Millisecond, work(t, &pace.Share{OneIn: 1}, 5))
	})
}

func TestIdleTimeBuysOnlyOneBurst(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		share := &pace.Share{OneIn: 100, Burst: 30 * time.Millisecond}
		require.Equal(t, 30*time.Millisecond, work(t, share, 3))
		time.Sleep(time.Hour)
		require.Equal(t, 7*time.Second, work(t, share, 10))
	})
}

func TestStepsShrinkAtOnceAndGrowGradually(t *testing.T) {
	require.Equal(t, 10, pace.Fit(1000, time.Second, 10*time.Millisecond))
	require.Equal(t, 1, pace.Fit(10, time.Hour, time.Millisecond))
	require.Equal(t, 2000, pace.Fit(1000, 0, time.Second))
}
