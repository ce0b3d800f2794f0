package main

import (
	"context"
	"errors"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"likectl/benchmarks/baseline"
	"likectl/benchmarks/runner"
	"likectl/pkg/clock"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/tiers/tier1"
)

// likesPerTurn is how many likes are sent before switching between batched and direct writes. It is small, so that noise
// affects both equally.
const likesPerTurn = 50

// singleCaller measures the latency that batching adds for a single caller. It alternates between writing through the batcher
// and writing directly to the store. Sample.Extra holds the latency quantiles of the direct writes.
func (l *lab) singleCaller(ctx context.Context, d time.Duration) (runner.Sample, error) {
	return l.pg.Round(ctx, baseline.Registers(), func(name string) (s runner.Sample, unsure int64, err error) {
		service, db, err := l.openService(ctx, name)
		if err != nil {
			return s, 0, err
		}
		m := runner.NewMeter(true, map[string]int{runner.Database: l.pg.PID})
		s, err = takeTurns(ctx, service, db, d)
		s.CPU = m.PerLike(s.Done)
		return s, 0, errors.Join(err, service.Close(context.WithoutCancel(ctx)), db.Close())
	})
}

func takeTurns(ctx context.Context, service *tier1.Service, db *postgres.Store, d time.Duration) (s runner.Sample, err error) {
	ctx, cancel := context.WithTimeout(ctx, d+time.Minute) // real requests also carry a deadline
	defer cancel()
	pick, clk := runner.NewPicker(runner.Uniform), clock.New(2)
	batched := func() error {
		return service.Apply(ctx, []likes.Mutation{{Op: likes.Set, Edge: edge(pick.Like())}})[0].Err
	}
	single := func() error {
		now := clk.Now()
		w := store.Write{Edge: edge(pick.Like()), Liked: true, Clock: now, LikedAt: now.Time()}
		var out [1]store.Written
		return db.Commit(ctx, store.Commit{Writes: []store.Write{w}}, out[:])
	}
	ways := [2]func() error{batched, single}
	var latency [2]*hdrhistogram.Histogram
	for i := range latency {
		latency[i] = hdrhistogram.New(1, int64(time.Minute/time.Microsecond), 3)
	}
	start := time.Now()
	for i := 0; time.Since(start) < d || s.Done < 2*likesPerTurn; i = 1 - i { // run each variant at least once
		for range likesPerTurn {
			from := time.Now()
			if err := ways[i](); err != nil {
				return s, err
			}
			s.Done++
			if err := latency[i].RecordValue(time.Since(from).Microseconds()); err != nil {
				return s, err
			}
		}
	}
	at := func(i int, q float64) float64 { return float64(latency[i].ValueAtQuantile(q)) / 1000 }
	s.Rate = float64(s.Done) / time.Since(start).Seconds()
	s.P50, s.P99 = at(0, 50), at(0, 99)
	s.Extra = map[string]float64{"single_p50_ms": at(1, 50), "single_p99_ms": at(1, 99)}
	return s, nil
}
