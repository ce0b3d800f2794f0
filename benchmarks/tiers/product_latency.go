package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/runner"
)

// countedWithin is the Sample.Extra key for the longest delay between acknowledging a like and applying it.
const countedWithin = "counted_within_ms"

func halfOf(tier int) runner.Traffic { return runner.Traffic(fmt.Sprint("half of tier ", tier)) }

// halfLoad measures the latency of likes on s at half of its highest rate. For comparison, it sends the same rate to
// tier 1.
func (l *lab) halfLoad(s, tier1 *site) part {
	p := part{name: tierName(s.tier) + " at half load", rounds: fewRounds, timeout: 10 * time.Minute, about: `Poisson arrivals at half of the closed-loop rate of likes.
Meanwhile one client likes new items in turn, and waits for each to appear among the item's likers.`}
	both := &systemGroup{l, []*system{s.system, tier1.system}}
	var rate float64
	for _, at := range []*site{s, tier1} {
		p.add(at.title(), halfOf(s.tier), both, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			if rate == 0 {
				fastest, err := s.likeClosedLoop(ctx, d)
				if rate = fastest.Rate / 2; err != nil {
					return fastest, err
				}
			}
			return at.likesAt(ctx, rate, d)
		})
	}
	return p
}

func (s *site) likesAt(ctx context.Context, rate float64, d time.Duration) (got runner.Sample, err error) {
	if err := s.warm(ctx); err != nil {
		return got, err
	}
	var probe errgroup.Group
	var longest time.Duration
	probe.Go(func() error {
		for end := time.Now().Add(warmup + d); s.tier >= 3 && time.Now().Before(end); {
			lag, err := s.lagOfOneLike(ctx)
			if longest = max(longest, lag); err != nil {
				return err
			}
		}
		return nil
	})
	got, err = s.write(ctx, runner.Load{Connections: singles, Rate: rate, Warmup: warmup, Duration: warmup + d, Script: s.likeScript})
	err = errors.Join(err, probe.Wait())
	got.Set(countedWithin, longest.Seconds()*1000)
	return got, err
}

// lagOfOneLike measures how long one like takes to be counted. It polls the item's list of likers instead of its
// count. That list is never cached, and the user appears in it only once the like is counted.
func (s *site) lagOfOneLike(ctx context.Context) (time.Duration, error) {
	item := s.arrivals.Next()
	if err := s.call(ctx, http.MethodPost, "/v1/like", s.userTokens[2], string(s.appendItem(nil, item, "")), nil); err != nil {
		return 0, err
	}
	began := time.Now()
	err := eventually(ctx, "a like is applied", 10*time.Millisecond, func() (bool, error) {
		list, err := send(ctx, http.MethodGet, "http://"+s.api.Addr+"/v1/likers?item_type=post&item_id="+s.Item(item), s.Token, "")
		return bytes.Contains(list, []byte(s.User(2))), err
	})
	return time.Since(began), err
}
