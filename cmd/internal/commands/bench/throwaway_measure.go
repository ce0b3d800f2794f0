package bench

import (
	"context"
	"errors"
	"net/url"
	"time"

	"likectl/benchmarks/bench"
	"likectl/benchmarks/load"
	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
	"likectl/cmd/internal/service"
	"likectl/pkg/access/auth"
	"likectl/pkg/api/adminapi"
	"likectl/pkg/api/metricsclient"
	"likectl/pkg/api/telemetry"
	"likectl/pkg/config"
	"likectl/pkg/likes"
)

// This file measures a tier on a service that exists only for the measurement.
//
// The service is `likectl test-server` in a child process. In this process, it would share the scheduler and the garbage
// collector with the load generator, and nothing would delete its data after a kill.

// measureThrowaway starts a service, searches for its capacity, and removes it. The budget includes the start. The run in progress
// when it ends is completed.
func measureThrowaway(ctx context.Context, tier int, budget time.Duration, tried func(*result.Run)) (found bench.Capacity, err error) {
	deadline := time.Now().Add(budget)
	c, err := traffic(budget)
	if err != nil {
		return found, err
	}
	s, err := start(ctx, tier)
	if err != nil {
		return found, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	disconnect, err := s.connect(&c)
	if err != nil {
		return found, err
	}
	defer disconnect()
	return bench.FindQuickly(ctx, c, bench.Search{Precision: 0.1, Tried: tried}, deadline)
}

// traffic returns runs of which about a dozen fit into the budget. They send no reads, because a slow machine takes much
// of the budget to fill the substitute for Redis. Few items keep the check of the counts short.
func traffic(budget time.Duration) (bench.Config, error) {
	const itemType = "post"
	mix, err := workload.Named("write")
	build := telemetry.ReadBuild()
	return bench.Config{
		Mix:         mix,
		Population:  workload.Population{Users: 100_000, Items: 1000},
		ItemType:    itemType,
		ItemNumber:  likes.ItemType(config.Default().Items.Types[itemType]),
		Limits:      result.DefaultLimits(func(k load.Kind) bool { return mix.Weights[k] > 0 }),
		Poisson:     true,
		Connections: 64,
		Warmup:      budget / 100,
		Duration:    budget / 20,
		Timeout:     10 * time.Second,
		Seed:        1,
		Version:     build.Version + " " + build.Revision,
	}, err
}

// connect points c at the service.
func (s *throwaway) connect(c *bench.Config) (disconnect func(), err error) {
	c.URL, err = url.Parse(s.URL)
	if err != nil {
		return nil, err
	}
	tokens, err := auth.New(service.AuthConfig(config.Default(), s.Secret, 1))
	if err != nil {
		return nil, err
	}
	c.Token, err = tokens.Mint(1, auth.Service, auth.MaxTTL)
	if err != nil {
		return nil, err
	}
	admin, err := adminapi.NewClient(s.AdminURL, func() (string, error) { return tokens.Mint(1, auth.Admin, time.Hour) })
	if err != nil {
		return nil, err
	}
	c.Admin = admin
	c.Metrics = metricsclient.NewClient(s.AdminURL)
	c.Watch = map[string]int{"likectl": s.cmd.Process.Pid}
	return func() {
		c.Metrics.Close()
		admin.Close()
	}, nil
}
