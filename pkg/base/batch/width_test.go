package batch_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/batch"
)

func TestTheWidthFollowsTheTimeOfATransaction(t *testing.T) {
	const step = 5 * time.Millisecond
	narrow := false
	width := batch.NewTimedWidth(12, step, func() bool { return narrow })
	after := func(transactions int, each time.Duration) int {
		for range transactions {
			width.Observe(each)
		}
		return width.Lanes()
	}

	require.Equal(t, 2, after(50, time.Millisecond))
	require.Equal(t, 2, after(1, 3*time.Second), "one stall")
	require.Equal(t, 4, after(50, 4*step))
	require.Equal(t, 8, after(50, 8*step))
	require.Equal(t, 12, after(50, time.Second), "the limit")

	narrow = true
	require.Equal(t, 2, width.Lanes())
	narrow = false
	require.Equal(t, 12, width.Lanes())

	require.Equal(t, 2, after(50, time.Millisecond))
}
