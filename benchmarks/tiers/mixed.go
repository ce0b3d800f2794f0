package main

import (
	"context"
	"math/rand/v2"
	"time"

	"likectl/benchmarks/harness/runner"
	"likectl/benchmarks/workload"
)

// The loads that follow a product's day: busy, and nearly idle.
const (
	mixed     runner.Traffic = "mixed"
	quietLike runner.Traffic = "quiet like"
)

// median is a key of Sample.Extra.
const median = "median_ms"

// quietConnections is so few that each request bears the fixed costs of a batch alone.
const quietConnections = 2

// dayLoad returns the closed loop of mixed or quietLike.
func (a *audience) dayLoad(load runner.Traffic, d time.Duration) runner.Load {
	if load == quietLike {
		return runner.Load{Connections: quietConnections, Duration: d, Script: a.likeScript}
	}
	return runner.Load{Connections: batches, Duration: d, Script: a.mixedScript}
}

func (a *audience) drawNewest(r *rand.Rand) int64 { return a.arrivals.Ranked(a.drawItem(r)) }

// mixedScript sends feeds, likes and new items. The newer an item is, the more popular.
func (a *audience) mixedScript(int) runner.Script {
	pick := newRand()
	reader := a.readerOf(feed, a.drawNewest)
	liker := a.likerOf(a.drawNewest)
	author := a.author()
	return oneOf(func() runner.Script {
		switch n := pick.IntN(workload.MixedFeeds + workload.MixedLikes + workload.MixedItems); {
		case n < workload.MixedFeeds:
			return reader
		case n < workload.MixedFeeds+workload.MixedLikes:
			return liker
		default:
			return author
		}
	})
}

// day measures a load of [audience.dayLoad].
func (s *site) day(load runner.Traffic) measure {
	return func(ctx context.Context, d time.Duration) (runner.Sample, error) {
		return s.untilCounted(ctx, load, d, func(d time.Duration) runner.Load { return s.dayLoad(load, d) })
	}
}

// untilCounted warms a site up with a load, and then measures the load until its likes and views are counted.
func (s *site) untilCounted(ctx context.Context, name runner.Traffic, d time.Duration, load func(time.Duration) runner.Load) (got runner.Sample, err error) {
	run := func(d time.Duration) (err error) {
		l, before := load(d), s.written.Load()
		s.unchecked = true
		if s.aggregator != nil {
			l.Drain = func(ctx context.Context, _ int64) error {
				s.aggregator.due += s.written.Load() - before
				return s.drain(ctx)
			}
		}
		got, err = s.read(ctx, l)
		got.Set(median, got.P50)
		return err
	}
	if err = s.warm(ctx); err == nil {
		err = run(warmup)
	}
	if err == nil {
		err = s.profiled(ctx, name, d, func() error {
			return s.countingRedis(ctx, name, &got, func() error { return run(d) })
		})
	}
	return got, err
}

func (y *yardstick) day(load runner.Traffic) measure {
	return func(ctx context.Context, d time.Duration) (runner.Sample, error) {
		got, err := y.drive(ctx, y.dayLoad(load, d))
		got.Set(median, got.P50)
		return got, err
	}
}
