package kafka

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/testcontainers/support/bubbletest"
)

// busyFor returns a broker on which partition 0 gets a record for every fetch, until the given time has passed.
func busyFor(length time.Duration, fetches *atomic.Int64) fetcher {
	end := time.Now().Add(length)
	return func(ctx context.Context, from []position, wait time.Duration) []fetched {
		fetches.Add(1)
		answers := make([]fetched, len(from))
		for i, at := range from {
			answers[i].high = at.offset
			if at.partition == 0 && time.Now().Before(end) {
				answers[i] = fetched{batches: []byte("record"), high: at.offset + 1}
				wait = 0
			}
		}
		_ = retry.Sleep(ctx, wait)
		return answers
	}
}

func TestARecordWakesOnlyTheReadersOfItsPartition(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		const partitions, busy, length = 64, 4200 * time.Millisecond, 10 * time.Second
		var fetches atomic.Int64
		ps := newPolls(t.Context(), busyFor(busy, &fetches))
		defer ps.close()
		waits := make([][]time.Duration, partitions)
		end := time.Now().Add(length)
		var readers sync.WaitGroup
		for partition := range partitions {
			readers.Go(func() {
				for at := (position{partition: partition}); time.Now().Before(end); {
					began := time.Now()
					at.offset = ps.await(t.Context(), 1, at).high
					waits[partition] = append(waits[partition], time.Since(began))
				}
			})
		}
		readers.Wait()

		require.Equal(t, linger, waits[0][0], "a record is not held back")
		for _, quiet := range waits[1:] {
			for _, wait := range quiet {
				require.GreaterOrEqual(t, wait, idle)
				require.LessOrEqual(t, wait, linger+idle, "the reader learns in time that it has caught up")
			}
		}
		require.InDelta(t, int64(busy/linger+(length-busy)/(linger+idle)), fetches.Load(), 2)
	})
}
