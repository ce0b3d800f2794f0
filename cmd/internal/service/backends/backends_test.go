package backends

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/bubbletest"
)

func TestAStoreThatHangsIsNotWaitedForLongerThanAStopMayTake(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		hang := make(chan struct{})
		began := time.Now()
		require.ErrorIs(t, CloseWithin(ctx, func() error { <-hang; return nil }), context.DeadlineExceeded)
		require.Equal(t, time.Second, time.Since(began))
		close(hang)
		broken := errors.New("broken")
		require.ErrorIs(t, CloseWithin(t.Context(), func() error { return broken }), broken)
	})
}
