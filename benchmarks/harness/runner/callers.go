package runner

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Warmup is the fraction of the duration, at its start, that is excluded from the rate and the latencies.
const Warmup = 0.15

// Callers runs the callback repeatedly on n goroutines for the duration d, and measures its rate and latency. It stops
// at the first error.
func Callers(ctx context.Context, n int, d time.Duration, do func(ctx context.Context, caller int) error) (Sample, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	start := time.Now()
	warmup := time.Duration(Warmup * float64(d))
	var all, measured atomic.Int64
	latency := hdrhistogram.New(1, int64(time.Minute/time.Microsecond), 3)
	var mu sync.Mutex

	var work sync.WaitGroup
	for i := range n {
		work.Go(func() {
			h := hdrhistogram.New(1, int64(time.Minute/time.Microsecond), 2)
			for ctx.Err() == nil {
				sent := time.Since(start)
				if sent >= d {
					break
				}
				if err := do(ctx, i); err != nil {
					cancel(err)
					return
				}
				got := time.Since(start)
				all.Add(1)
				if sent >= warmup {
					measured.Add(1)
					_ = h.RecordValue(max(1, (got - sent).Microseconds())) // fails only for a call that takes over a minute
				}
			}

			mu.Lock()
			defer mu.Unlock()
			latency.Merge(h)
		})
	}
	work.Wait()

	took := time.Since(start) - warmup
	if err := context.Cause(ctx); err != nil {
		return Sample{}, err
	}
	return Sample{
		Rate: float64(measured.Load()) / took.Seconds(), Done: all.Load(),
		P50: float64(latency.ValueAtQuantile(50)) / 1000, P99: float64(latency.ValueAtQuantile(99)) / 1000,
	}, nil
}
