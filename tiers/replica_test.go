package tiers

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
	"likectl/testcontainers/support/bubbletest"
)

func TestAPrimaryIsComparedOnlyAfterTheHandover(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var outage error
		healthy := func(context.Context) (postgres.Standing, error) { return postgres.Standing{}, nil }
		poll := afterHandover(healthy, func() error { return outage })
		compared := func() bool {
			_, err := poll(t.Context())
			return err == nil
		}
		require.True(t, compared())
		outage = likes.ErrUnavailable
		require.False(t, compared())
		outage = nil
		time.Sleep(handover / 2)
		require.False(t, compared())
		time.Sleep(handover / 2)
		require.True(t, compared())
	})
}
