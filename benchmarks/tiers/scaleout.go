package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/bench"
	"likectl/benchmarks/runner"
)

// backlogEach is how many likes wait in the log for each database.
const backlogEach = 25_000

func scaledOut(databases int) string { return fmt.Sprint("scale-out to ", databases) }

// scaleOut is tier 3 over 1, 2 and 4 Postgres servers, each too slow to be held up by the machine.
// It has one round: an aggregator that starts again first rereads the end of the log.
func (l *lab) scaleOut() part {
	p := part{name: "scale-out", rounds: 1, timeout: 90 * time.Second, about: fmt.Sprintf(
		`Tier 3 over 1, 2 and 4 Postgres servers, each confined to %g of a core. One aggregator applies a backlog of %s likes
for each server. The rate counts from its first lease until all are applied. The default quota is below a quarter, because
with four quarters the aggregator, Kafka and Redis would need more than the rest of two cores.`, l.quota, runner.Digits(float64(l.scaled(backlogEach))))}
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
		err = errors.Join(err, s.pools[i].Ping(ctx)) // connecting is not part of the work
	}
	if err := errors.Join(err, limit(s.quota)); err != nil {
		return got, err
	}
	meter := runner.NewMeter(false, s.pids)
	began, err := s.startAggregator(ctx)
	if err == nil {
		err = s.applied(ctx)
	}
	got = runner.Sample{Done: logged.Done, Rate: float64(logged.Done) / time.Since(began).Seconds(), CPU: meter.PerLike(logged.Done)}
	if s.aggregator != nil {
		got.CPU[aggregator] = runner.PerOne(bench.CPU(s.aggregator.PID()), got.Done)
	}
	got.CPU[database] = 0
	for i := range s.pg {
		got.CPU[database] += got.CPU[fmt.Sprint(database, i)]
		delete(got.CPU, fmt.Sprint(database, i))
	}
	got.Set("cores_used", servers(got)*got.Rate/1e6)
	return got, err
}

// startAggregator returns when the aggregator took its first lease, which may be before it listens.
func (s *system) startAggregator(ctx context.Context) (leased time.Time, err error) {
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() (err error) {
		s.aggregator, err = s.serve(ctx, aggregator, "aggregator")
		return err
	})
	both.Go(func() error {
		return eventually(ctx, "the aggregator has a lease", 10*time.Millisecond, func() (held bool, err error) {
			leased = time.Now()
			err = s.pools[0].QueryRow(ctx, "select exists(select from likectl_log where member is not null)").Scan(&held)
			return held, err
		})
	})
	err = both.Wait()
	return leased, err
}
