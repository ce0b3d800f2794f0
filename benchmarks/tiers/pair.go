package main

import (
	"context"
	"errors"
	"maps"
	"time"

	"likectl/benchmarks/runner"
)

// onTwoInstances measures mixed with its connections divided between the API and a second process.
func (s *site) onTwoInstances(ctx context.Context, d time.Duration) (got runner.Sample, err error) {
	const name = "second"
	first := s.api
	if err := s.warm(ctx); err != nil {
		return got, err
	}
	second, err := s.serve(ctx, name, "api")
	if err != nil {
		return got, err
	}
	s.api, s.address = second, second.Addr
	err = s.warm(ctx)
	s.api, s.address, s.warmed = first, first.Addr, first
	pids := maps.Clone(s.pids)
	delete(s.pids, name)
	for _, d := range []time.Duration{warmup, d} {
		if err == nil {
			meter := runner.NewMeter(false, pids)
			got, err = driveBoth(ctx, s.dayLoad(mixed, d), first.Addr, second.Addr)
			got.CPU = meter.PerLike(max(got.Done, 1))
			got.CPU[api] += got.CPU[name]
			delete(got.CPU, name)
		}
	}
	return got, errors.Join(err, second.Stop())
}

// driveBoth sends half of a load to each address.
func driveBoth(ctx context.Context, l runner.Load, here, there string) (runner.Sample, error) {
	l.Connections, l.Address = l.Connections/2, there
	var other runner.Sample
	done := make(chan error)
	go func(l runner.Load) {
		var err error
		other, _, err = runner.Drive(ctx, l)
		done <- err
	}(l)
	l.Address = here
	got, _, err := runner.Drive(ctx, l)
	err = errors.Join(err, <-done)
	got.Rate, got.Done, got.P99 = got.Rate+other.Rate, got.Done+other.Done, max(got.P99, other.P99)
	return got, err
}
