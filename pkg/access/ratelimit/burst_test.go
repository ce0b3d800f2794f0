package ratelimit_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/ratelimit"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

func TestBurstBoundsTheFirstWindow(t *testing.T) {
	for burst, want := range map[int]int{0: 19, 10: 19, 3: 12, 1: 10} {
		bubbletest.Run(t, func(t *testing.T) {
			l, err := ratelimit.New("like", 1, ratelimit.Limit{Max: 10, Window: 2 * time.Second, Burst: burst})
			require.NoError(t, err)
			passed := 0
			for range 2000 {
				d, err := l.Take(t.Context(), "user")
				require.NoError(t, err)
				if d.Allowed {
					passed++
				}
				time.Sleep(time.Millisecond)
			}
			require.Equal(t, want, passed, "burst %d", burst)
		})
	}
	require.ErrorIs(t, ratelimit.Check([]ratelimit.Limit{{Max: 10, Window: time.Second, Burst: 11}}), likes.ErrInvalid)
}
