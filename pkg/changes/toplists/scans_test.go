package toplists

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/bubbletest"
)

func TestRequestsShareASlowScan(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var s scans
		var runs atomic.Int64
		read := func() (List, error) {
			return s.read(t.Context(), Query{Topic: "large"}, func(context.Context) (List, error) {
				time.Sleep(3 * time.Second)
				return List{Items: []Item{{1, runs.Add(1)}}}, nil
			})
		}
		_, err := read()
		require.ErrorIs(t, err, ErrRanking)
		for _, run := range []int64{1, 1, 1, 1, 2, 2} { // a list is due after a minute, and is served during its renewal
			list, err := read()
			require.NoError(t, err)
			require.Equal(t, run, list.Items[0].Count)
			time.Sleep(25 * time.Second)
		}
	})
}
