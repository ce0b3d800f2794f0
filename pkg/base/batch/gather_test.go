package batch_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/batch"
	"likectl/testcontainers/support/bubbletest"
)

func TestGather(t *testing.T) {
	const pause = 5 * time.Millisecond
	for name, c := range map[string]struct {
		pause, took time.Duration
		ops         int
		batches     []int
	}{
		"an idle instance never waits": {0, time.Millisecond, 2, []int{1, 1}},
		"a busy one gathers":           {pause, pause, 2, []int{2}},
		"a full batch ends the pause":  {pause, 2 * time.Millisecond, 3, []int{3}},
	} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				var batches []int
				cfg := batch.Config{Lanes: 1, MaxBatch: 3, MaxQueue: 10, FlushTimeout: time.Second, Gather: func() time.Duration { return c.pause }}
				b, err := batch.Start(cfg, func(_ context.Context, _ int, ops, _ []int) error { batches = append(batches, len(ops)); return nil })
				require.NoError(t, err)
				began := time.Now()
				var calls sync.WaitGroup
				for n := range c.ops {
					calls.Go(func() {
						time.Sleep(time.Duration(n) * time.Millisecond)
						b.Do(t.Context(), []int{n}, []int{0}, make([]batch.Answer[int], 1))
					})
				}
				calls.Wait()
				require.Equal(t, c.took, time.Since(began))
				require.NoError(t, b.Close(t.Context()))
				require.Equal(t, c.batches, batches)
			})
		})
	}
}
