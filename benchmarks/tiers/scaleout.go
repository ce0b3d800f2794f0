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
const backlogEach = 20_000

func scaledOut(databases int) string { return fmt.Sprint("scale-out to ", databases) }

// scaleOut is tier 3 over 1, 2 and 4 Postgres servers, each too slow to be held up by the machine.
func (l *lab) scaleOut() part {
	p := part{name: "scale-out", rounds: 2, timeout: time.Minute, about: fmt.Sprintf(
		`Tier 3 over 1, 2 and 4 Postgres servers, each confined to %g of a core. One aggregator applies a backlog of %s likes
for each server. The rate counts from its first lease until all are applied.`, l.quota, runner.Digits(float64(l.scaled(backlogEach))))}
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
	if err := limit(s.quota); err != nil {
		return got, err
	}
	if s.aggregator, err = s.serve(ctx, aggregator, "aggregator"); err != nil {
		return got, err
	}
	if err := eventually(ctx, "the aggregator has a lease", 5*time.Millisecond, func() (leased bool, err error) {
		return leased, s.pools[0].QueryRow(ctx, "select exists(select from likectl_log where member is not null)").Scan(&leased)
	}); err != nil {
		return got, err
	}
	for i, pg := range s.pg[1:] {
		s.pids[fmt.Sprint(database, i)] = pg.PID
	}
	began, meter := time.Now(), runner.NewMeter(true, s.pids)
	err = s.applied(ctx)
	got = runner.Sample{Done: logged.Done, Rate: float64(logged.Done) / time.Since(began).Seconds(), CPU: meter.PerLike(logged.Done)}
	for i := range s.pg[1:] {
		got.CPU[database] += got.CPU[fmt.Sprint(database, i)]
		delete(got.CPU, fmt.Sprint(database, i))
	}
	got.Set("cores_used", servers(got)*got.Rate/1e6)
	return got, err
}
