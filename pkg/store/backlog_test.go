package store

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/bubbletest"
)

func TestRecords(t *testing.T) {
	for next, want := range map[int64]int64{0: 10, 15: 5, 20: 0, 25: 0} {
		require.Equal(t, want, Unapplied(LogBounds{First: 10, End: 20}, next), "from %d", next)
	}
}

func TestAwaitGivesUpOnlyWithoutProgress(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		left := int64(1000) // takes far longer than the patience
		require.NoError(t, AwaitBacklog(t.Context(), time.Second, func() (int64, error) { left--; return left, nil }))
		require.Zero(t, left)
		require.ErrorIs(t, AwaitBacklog(t.Context(), time.Second, func() (int64, error) { left++; return 5 + left%2, nil }), ErrStalled)
	})
}
