package main

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/harness/runner"
	"likectl/benchmarks/load"
	"likectl/benchmarks/workload"
)

const (
	// burstFactor multiplies the usual rate of likes and new items.
	burstFactor = 10
	// burstTimeout is how long the button waits for a like. A request fails if it takes longer.
	burstTimeout = 30 * time.Second
)

// The keys of Sample.Extra for a burst.
const (
	failedLikesPercent     = "likes_failed_%"
	failedFeedsPercent     = "feeds_failed_%"
	countsOnlyFeedsPercent = "feeds_counts_only_%"
	likeP99                = "like_P99_ms"
	worstSecond            = "worst_second_median_ms"
)

// burst measures the usual visits while their writes are multiplied.
func (d *diskSystem) burst(ctx context.Context, length time.Duration) (runner.Sample, error) {
	return d.afterVisits(ctx, stepDisk, d.visitRate, func(visitors *crowd) (runner.Sample, error) {
		const writes = workload.MixedLikes + workload.MixedItems
		writeRate := d.visitRate * writes / (writes + workload.MixedFeeds)
		usual := visitors.withoutQueue(d.visitRate, length)
		usual.IntervalKinds = []load.Kind{feedRequest}
		extra := visitors.withoutQueue((burstFactor-1)*writeRate, length)
		extra.Source = visitors.writeSource

		var usualRun, extraRun load.Result
		var both errgroup.Group
		both.Go(func() (err error) {
			usualRun, err = load.Run(ctx, usual)
			return err
		})
		both.Go(func() (err error) {
			extraRun, err = load.Run(ctx, extra)
			return err
		})
		if err := both.Wait(); err != nil {
			return runner.Sample{}, err
		}
		return burstSample(usualRun, extraRun, length), nil
	})
}

// withoutQueue returns visits with enough connections for all requests that can be in flight. So a request waits only
// for the server, and feeds do not wait for connections that likes hold.
func (c *crowd) withoutQueue(rate float64, length time.Duration) load.Config {
	traffic := c.at(c.address, rate, length)
	traffic.Connections = int(rate * min(length, burstTimeout).Seconds())
	traffic.Timeout = burstTimeout
	traffic.Patience = 0
	return traffic
}

// burstSample returns the latencies of the usual visits, and the shares of all requests that fell short.
func burstSample(usual, extra load.Result, length time.Duration) runner.Sample {
	got := visitSample(usual)
	addShortfalls(&got, extra)
	got.Done += extra.Due

	likesSent := usual.Kinds[likeRequest].Sent + extra.Kinds[likeRequest].Sent
	likesOK := usual.Kinds[likeRequest].OK + extra.Kinds[likeRequest].OK
	got.Set(failedLikesPercent, percent(likesSent-likesOK, likesSent))

	feeds := usual.Kinds[feedRequest]
	withoutOwn := feeds.Errors["200 "+countsOnly]
	got.Set(failedFeedsPercent, percent(feeds.Sent-feeds.OK-withoutOwn, feeds.Sent))
	got.Set(countsOnlyFeedsPercent, percent(withoutOwn, feeds.Sent))

	var worst time.Duration
	for _, second := range usual.Intervals {
		if second.At < length+time.Second/2 { // later ones have only the slowest requests
			worst = max(worst, second.P50)
		}
	}
	got.Set(worstSecond, worst.Seconds()*1000)
	return got
}

func percent(part, whole int64) float64 { return 100 * float64(part) / float64(max(whole, 1)) }
