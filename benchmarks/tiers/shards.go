package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/runner"
	"likectl/pkg/config"
)

// shards measures tier 4's hot item sharding and Bloom filter.
func (l *lab) shards() part {
	p := part{name: "shards", optional: true, rounds: 1, timeout: 3 * time.Minute, about: `Tier 4 without the predictor. *hot*: one item at 1.25 times hot.threshold. It is due for promotion once its average over
hot.window reaches the threshold. A skew is the busiest partition or counter row over their mean. *spread*: first likes at 500 a second.`}
	s := l.system("shards", 4, nil)
	s.more = "hot: {predict: false}"
	p.add("shards", runner.Hot, s, s.promotion)
	p.add("shards", runner.Spread, s, func(ctx context.Context, d time.Duration) (got runner.Sample, _ error) {
		load, _ := s.writes(runner.Spread, d)
		load.Rate = 500
		asked, err := s.increase(ctx, func(m metrics) float64 { return m.sum("likectl_edge_lookups_total", "write", "cassandra") }, func() (err error) {
			got, err = s.write(ctx, load)
			return err
		})
		got.Set("without_cassandra_%", 100*(1-asked/float64(max(1, got.Done))))
		return got, err
	})
	return p
}

// promotion sends likes for one item until well after its counter is sharded, and measures when the sharding happened.
func (s *system) promotion(ctx context.Context, d time.Duration) (got runner.Sample, err error) {
	rule := config.Default().Hot
	l, _ := s.writes(runner.Hot, rule.Window+d)
	l.Rate = 1.25 * float64(rule.Threshold)
	var rows []float64
	sharded := func() (bool, error) {
		found, _ := s.pools[0].Query(ctx, "select changes::float8 from edge_counts where item_id = $1 and shard > 0", hotItem)
		var err error
		rows, err = pgx.CollectRows(found, pgx.RowTo[float64])
		return len(rows) > 0, err
	}
	var sending errgroup.Group
	sending.Go(func() (err error) {
		got, err = s.write(ctx, l)
		return err
	})
	began := time.Now()
	err = eventually(ctx, "the item is promoted", 20*time.Millisecond, sharded)
	promoted := time.Since(began)
	if err := errors.Join(err, sending.Wait()); err != nil {
		return got, err
	}
	ends, err := s.ends(ctx)
	if _, failed := sharded(); err != nil || failed != nil {
		return got, errors.Join(err, failed)
	}
	got.Set("due_s", rule.Window.Seconds()*float64(rule.Threshold)/l.Rate)
	got.Set("promoted_s", promoted.Seconds())
	got.Set("partition_skew", skew(slices.DeleteFunc(ends, func(end int64) bool { return end == 0 })))
	got.Set("row_skew", skew(rows))
	return got, nil
}

// skew returns the maximum divided by the mean.
func skew[T int64 | float64](all []T) float64 {
	var sum T
	for _, v := range all {
		sum += v
	}
	return float64(slices.Max(all)) * float64(len(all)) / float64(sum)
}
