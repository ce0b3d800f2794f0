package main

import (
	"context"
	"errors"
	"time"

	"likectl/benchmarks/runner"
)

// afterFlush measures the feeds of a warm process whose Redis has just been emptied.
func (s *site) afterFlush(ctx context.Context, d time.Duration) (runner.Sample, error) {
	err := s.warm(ctx)
	if err == nil && s.tier >= 2 {
		err = s.flushRedis(ctx)
	}
	if err != nil {
		return runner.Sample{}, err
	}
	return s.readNow(ctx, "flushed", s.readLoad(feed, d))
}

// afterRestart measures the first feeds of a new process.
func (s *site) afterRestart(ctx context.Context, d time.Duration) (runner.Sample, error) {
	if err := errors.Join(s.stop(&s.api), s.startAPI(ctx, "api")); err != nil {
		return runner.Sample{}, err
	}
	s.address = s.api.Addr
	return s.readNow(ctx, "restarted", s.readLoad(feed, d))
}
