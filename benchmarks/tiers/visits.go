package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"likectl/benchmarks/load"
	"likectl/benchmarks/runner"
)

const visits runner.Traffic = "visits"

var visitsPart = part{
	name: string(visits), optional: true, rounds: someRounds,
	about: "Visitors who come and go, at a fixed rate, after an hour's requests. Latencies are those of feeds.",
}

func (s *site) visits() measure {
	run := s.visitsAfter(&s.audience, time.Hour)
	return func(ctx context.Context, d time.Duration) (runner.Sample, error) {
		s.unchecked = true
		return run.measure(ctx, s.pids, d)
	}
}

func (y *yardstick) visits() measure {
	run := y.visitsAfter(&y.audience, time.Minute)
	return func(ctx context.Context, d time.Duration) (runner.Sample, error) { return run.measure(ctx, y.pids, d) }
}

// steadyVisits measures visits on a server that has had them for some time.
type steadyVisits struct {
	*lab

	users *audience
	past  time.Duration
	// warmPID is the process that has had the past requests, and visitors are those who came after them.
	warmPID  int
	visitors *crowd
}

func (l *lab) visitsAfter(users *audience, past time.Duration) *steadyVisits {
	return &steadyVisits{lab: l, users: users, past: past}
}

// sendPast sends the past requests at full speed. They come from other users than the measured ones, who would
// otherwise find cache entries that a real hour lets expire.
func (v *steadyVisits) sendPast(ctx context.Context) error {
	earlier, err := v.crowd(v.users, 1+v.users.Users/2)
	if err != nil {
		return err
	}
	past := earlier.at(v.users.address, 0, time.Hour)
	past.Requests = int64(v.scale * v.visitRate * v.past.Seconds())
	past.Threads = 1
	run, err := load.Run(ctx, past)
	fmt.Fprintf(os.Stderr, "%d earlier requests took %.1f s\n", past.Requests, run.Took.Seconds())
	return err
}

// warm prepares a new process, and lets the measured visitors arrive.
func (v *steadyVisits) warm(ctx context.Context, pid int) (err error) {
	if v.warmPID == pid {
		return nil
	}
	if err := v.sendPast(ctx); err != nil {
		return err
	}
	v.visitors, err = v.crowd(v.users, 1)
	if err != nil {
		return err
	}
	v.warmPID = pid
	_, err = load.Run(ctx, v.visitors.at(v.users.address, v.visitRate, pageWarmup))
	return err
}

func (v *steadyVisits) measure(ctx context.Context, pids map[string]int, d time.Duration) (got runner.Sample, err error) {
	if err := v.warm(ctx, pids[api]); err != nil {
		return got, err
	}
	if _, err := load.Run(ctx, v.visitors.at(v.users.address, v.visitRate, warmup)); err != nil {
		return got, err
	}
	return v.visitors.measure(ctx, pids, v.visitRate, d)
}

func (c *crowd) measure(ctx context.Context, pids map[string]int, rate float64, d time.Duration) (got runner.Sample, err error) {
	meter := runner.NewMeter(false, pids)
	run, err := load.Run(ctx, c.at(c.address, rate, d))
	if err != nil {
		return got, err
	}
	got.CPU = meter.PerLike(run.Due)
	got.Done = run.Due
	got.Rate = float64(run.Due) / run.Took.Seconds()
	feeds := run.Kinds[feedRequest].Latency
	got.P50 = float64(feeds.ValueAtQuantile(50)) / 1000
	got.P99 = float64(feeds.ValueAtQuantile(99)) / 1000
	got.Set(median, got.P50)
	addShortfalls(&got, run)
	return got, nil
}
