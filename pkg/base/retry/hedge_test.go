package retry_test

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

func TestHedge(t *testing.T) {
	type server struct {
		takes time.Duration
		err   error
	}
	const patience = time.Second
	slow, down := server{takes: 3 * patience}, server{err: likes.ErrUnavailable}
	for name, c := range map[string]struct {
		first, second server
		want          string
		after         time.Duration
	}{
		"healthy":        {want: "first"},
		"down":           {first: down, want: "second"},
		"slow":           {first: slow, want: "second", after: patience},
		"both slow":      {first: slow, second: slow, want: "first", after: slow.takes},
		"slow, and down": {first: slow, second: down, want: "first", after: slow.takes},
		"both down":      {first: down, second: down},
		"refused":        {first: server{err: likes.ErrInvalid}},
	} {
		bubbletest.Run(t, func(t *testing.T) {
			interrupted := make(chan error, 1)
			began := time.Now()
			got, err := retry.Hedge(t.Context(), patience, func(ctx context.Context) (string, error) {
				interrupted <- retry.Sleep(ctx, c.first.takes)
				return "first", c.first.err
			}, func(ctx context.Context) (string, error) {
				return "second", cmp.Or(retry.Sleep(ctx, c.second.takes), c.second.err)
			})
			require.Equal(t, c.after, time.Since(began), name)
			require.NoError(t, <-interrupted, name)
			if c.want == "" {
				require.ErrorIs(t, err, c.first.err, name)
				return
			}
			require.NoError(t, err, name)
			require.Equal(t, c.want, got, name)
		})
	}
}
