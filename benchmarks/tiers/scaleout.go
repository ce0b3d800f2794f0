package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"likectl/benchmarks/runner"
)

// backlogEach is how many likes wait in the log for each database.
const backlogEach = 75_000

// startQuota is the minimum CPU quota of a database, in cores, while the aggregator starts. With less, the
// aggregator's connection attempts time out.
const startQuota = 0.5

func scaledOut(databases int) string { return fmt.Sprint("scale-out to ", databases) }

// scaleOut measures tier 3 over 1, 2 and 4 Postgres servers, each with a CPU quota that makes it the bottleneck.
func (l *lab) scaleOut() part {
	p := part{name: "scale-out", rounds: fewRounds, timeout: 90 * time.Second, about: fmt.Sprintf(
		`Tier 3 over 1, 2 and 4 Postgres servers, each confined to %g of a core. One aggregator applies a backlog of %s likes
for each server. The rate is that between 20 and 90 %% of the backlog, which leaves out the start of the aggregator.
The default quota is below a quarter, because with four quarters the aggregator, Kafka and Redis would need more than the rest of two cores.`, l.quota, runner.Digits(float64(l.scaled(backlogEach))))}
	for _, n := range []int{1, 2, 4} {
		s := l.system(fmt.Sprint("scale", n), 3, nil)
		s.databases = n
		p.add(scaledOut(n), batch, apiAlone{s}, s.applyConfined)
	}
	return p
}

func (s *system) applyConfined(ctx context.Context, _ time.Duration) (got runner.Sample, err error) {
	l, size := s.writes(batch, 30*time.Second)
	l.Requests = int64(s.scaled(backlogEach) * s.databases / size)
	logged, err := s.write(ctx, l)
	if err != nil {
		return got, err
	}
	limit := func(cores float64) (err error) {
		for _, pg := range s.pg {
			err = errors.Join(err, pg.LimitCPU(context.WithoutCancel(ctx), cores))
		}
		return err
	}
	defer func() { err = errors.Join(err, limit(float64(runtime.NumCPU()))) }()
	for i, pg := range s.pg {
		s.pids[fmt.Sprint(database, i)] = pg.PID
	}
	if err := limit(max(s.quota, startQuota)); err != nil {
		return got, err
	}
	s.aggregator, err = s.serve(ctx, aggregator, "aggregator")
	if err := errors.Join(err, limit(s.quota)); err != nil {
		return got, err
	}
	first, err := s.appliedAtLeast(ctx, logged.Done/5)
	if err != nil {
		return got, err
	}
	meter, began := runner.NewMeter(false, s.pids), time.Now()
	last, err := s.appliedAtLeast(ctx, logged.Done*9/10)
	got = runner.Sample{Done: last - first, Rate: float64(last-first) / time.Since(began).Seconds(), CPU: meter.PerLike(last - first)}
	got.CPU[database] = 0
	for i := range s.pg {
		got.CPU[database] += got.CPU[fmt.Sprint(database, i)]
		delete(got.CPU, fmt.Sprint(database, i))
	}
	got.Set("cores_used", servers(got)*got.Rate/1e6)
	return got, err
}

// appliedAtLeast waits until the aggregator has applied at least n likes, and returns the actual number. It
// reads the aggregator's metrics, because querying the databases would use up their CPU quota.
func (s *system) appliedAtLeast(ctx context.Context, n int64) (applied int64, err error) {
	err = eventually(ctx, "the backlog is applied", 50*time.Millisecond, func() (bool, error) {
		m, err := s.aggregator.metrics(ctx)
		applied = int64(m.sum("likectl_window_applied_total"))
		return applied >= n, err
	})
	return applied, err
}
