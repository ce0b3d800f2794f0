package main

import (
	"cmp"
	"context"
	"math"
	"strconv"
	"time"

	"likectl/benchmarks/runner"
	"likectl/pkg/retry"
)

// The limits of P99 in milliseconds, by tier.
var (
	writeLimit = [...]float64{1: 50, 30, 20, 15, 10}
	readLimit  = [...]float64{1: 20, 5, 3, 2, 1}
)

// knee is the Sample.Extra key for the highest rate at which P99 latency meets its limit.
const knee = "knee_per_s"

// kneeFraction is the rate at which latency is measured, as a fraction of the highest rate that meets the P99 limit.
const kneeFraction = 0.7

// latency returns the cases that measure latency at a fixed request rate.
func (l *lab) latency(systems []*system) part {
	p := part{name: "open loop", rounds: 1, timeout: time.Minute, about: `Poisson arrivals; latency counts from when a request was due, and includes the generator's own lateness.
For *spread* and single counts (*count*), the knee is the highest rate whose P99 meets the tier's limit, found in four short
runs by bisection below the closed-loop rate. The row is a run at 70 % of it, or at the lowest rate if there is no knee.`}
	for _, s := range systems {
		name := tierName(s.tier) + openLoop
		p.add(name, count, s, s.countLatency)
		p.add(name, runner.Spread, s, s.likeLatency)
	}
	return p
}

func (s *system) countLatency(ctx context.Context, d time.Duration) (runner.Sample, error) {
	l := runner.Load{Connections: batches, Duration: warmup, Script: func(int) runner.Script {
		pick := runner.NewPicker(runner.Spread)
		return runner.Script{Good: runner.Status200, Next: func(b []byte) ([]byte, int64) {
			b = strconv.AppendInt(append(b, "GET /v1/count?item_type=post&item_id="...), pick.Item(), 10)
			return append(append(append(b, " HTTP/1.1\r\nHost: "...), s.api.Addr...), "\r\n\r\n"...), 1
		}}
	}}
	if err := s.warmCounts(ctx); err != nil {
		return runner.Sample{}, err
	}
	fastest, err := s.read(ctx, l)
	if err == nil {
		err = retry.Sleep(ctx, 4*time.Second) // wait for the instance to stop refreshing the counts just read
	}
	if err != nil {
		return fastest, err
	}
	return belowKnee(ctx, s.read, l, fastest.Rate, readLimit[s.tier], d)
}

func (s *system) likeLatency(ctx context.Context, d time.Duration) (runner.Sample, error) {
	fastest, err := s.fastest(ctx, runner.Spread)
	if err != nil {
		return runner.Sample{}, err
	}
	l, _ := s.writes(runner.Spread, d)
	return belowKnee(ctx, s.write, l, fastest, writeLimit[s.tier], d)
}

// fastest measures the highest rate at which the system can accept and count likes. It does not reuse the result of
// an earlier case, because the machine's speed changes over time.
func (s *system) fastest(ctx context.Context, load runner.Traffic) (rate float64, err error) {
	got, err := s.closedLoop(load)(ctx, time.Second)
	return got.Rate, err
}

// belowKnee searches for the highest rate at which P99 latency is within the limit (the knee). The search bisects on
// a logarithmic scale. The returned sample is from a final run at 70% of that rate.
func belowKnee(ctx context.Context, send func(context.Context, runner.Load) (runner.Sample, error), l runner.Load, fastest, limit float64, d time.Duration) (runner.Sample, error) {
	const least = 200 // minimum requests per second, so that even a short run has a 99th percentile
	low, high, found := min(max(fastest/64, least), fastest/3), fastest, 0.0
	l.Warmup, l.Duration = warmup/3, warmup/3+d/4
	for range 4 {
		l.Rate = math.Sqrt(low * high)
		if got, err := send(ctx, l); err == nil && got.P99 <= limit {
			low, found = l.Rate, l.Rate
		} else {
			high = l.Rate
		}
	}
	l.Rate, l.Duration = cmp.Or(kneeFraction*found, low), l.Warmup+d*2/3
	got, err := send(ctx, l)
	got.Set(knee, found)
	return got, err
}
