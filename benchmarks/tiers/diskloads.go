package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"likectl/benchmarks/capacity"
	"likectl/benchmarks/harness/runner"
	"likectl/benchmarks/load"
	"likectl/pkg/config"
	containers "likectl/testcontainers"
)

const (
	// fillLikes is about how many likes it takes to replace all pages in the buffers.
	fillLikes = 40_000
	// settleTime is how long a load runs on the limited disks before it is measured.
	settleTime = 10 * time.Second
	// likesInAVisit is the mean number of a visitor's likes.
	likesInAVisit = 4
)

// addLikes adds a case for each disk, in which visitors send likes as fast as they are answered.
func (d *diskSystem) addLikes(p *part, disks ...containers.DiskSpeed) {
	for _, disk := range disks {
		d.add(p, likesOn(disk), func(ctx context.Context, length time.Duration) (got runner.Sample, err error) {
			if _, err := d.fillBuffers(ctx); err != nil {
				return got, err
			}
			err = d.at(disk, func() error {
				if _, err := d.likes(ctx, 0, d.warmup(settleTime)); err != nil {
					return err
				}
				got, err = d.counting(func() (runner.Sample, error) { return d.profiledLikes(ctx, likesOn(disk), length) })
				return err
			})
			if err == nil && d.site != nil && d.site.tier <= 3 {
				got.Set(planOverMeasured, d.predictLikes(disk)/got.Rate)
			}
			return got, err
		})
	}
}

// fillBuffers sends likes without a limit on the disks, which fills the buffers with changed pages. Their number is fixed,
// so that the stores of fast and slow systems grow alike.
func (d *diskSystem) fillBuffers(ctx context.Context) (runner.Sample, error) {
	traffic, err := d.likeTraffic(0, time.Hour)
	if err != nil {
		return runner.Sample{}, err
	}
	traffic.Requests = int64(d.scaled(fillLikes))
	return d.sendLikes(ctx, traffic)
}

// predictLikes returns the rate that the model of `bench plan` gives the site.
func (d *diskSystem) predictLikes(disk containers.DiskSpeed) float64 {
	var edges float64
	for _, length := range d.site.historyLengths() {
		edges += float64(length)
	}

	databases := d.site.databases
	return capacity.PredictLikes(d.site.tier, edges, capacity.Disks{
		Databases: databases,
		Machine:   capacity.Machine{Memory: diskBuffers << 20 / float64(databases), IOPS: float64(disk.IOPS)},
		Lanes:     config.Default().Write.Lanes,
		Latency:   disk.Latency,
	})
}

func (d *diskSystem) warmup(full time.Duration) time.Duration {
	return max(warmup, time.Duration(d.scaled(int(full))))
}

func (d *diskSystem) profiledLikes(ctx context.Context, name runner.Traffic, length time.Duration) (got runner.Sample, err error) {
	if d.site == nil {
		return d.likes(ctx, 0, length)
	}
	err = d.site.profiled(ctx, name, length, func() (err error) {
		got, err = d.likes(ctx, 0, length)
		return err
	})
	return got, err
}

// likes sends likes and new items, and waits until they are counted. A rate of 0 is a closed loop.
func (d *diskSystem) likes(ctx context.Context, rate float64, length time.Duration) (runner.Sample, error) {
	traffic, err := d.likeTraffic(rate, length)
	if err != nil {
		return runner.Sample{}, err
	}
	traffic.Requests = d.mostLikes(length)
	return d.sendLikes(ctx, traffic)
}

// likeTraffic returns short visits without feeds.
func (d *diskSystem) likeTraffic(rate float64, length time.Duration) (load.Config, error) {
	visitors, err := d.crowd(d.users)
	if err != nil {
		return load.Config{}, err
	}
	visitors.visitLength = likesInAVisit

	traffic := visitors.at(d.users.address, rate, length)
	traffic.Connections = singles
	traffic.Source = visitors.writeSource
	return traffic, nil
}

// sendLikes runs the traffic, and measures it until its likes are counted.
func (d *diskSystem) sendLikes(ctx context.Context, traffic load.Config) (got runner.Sample, err error) {
	if d.site != nil {
		if err := d.site.catchUp(ctx); err != nil {
			return got, err
		}
	}

	meter := d.newMeter()
	began := time.Now()
	run, err := load.Run(ctx, traffic)
	if err != nil {
		return got, err
	}
	liked := run.Kinds[likeRequest]
	if d.site != nil && d.site.aggregator != nil {
		d.site.aggregator.due += liked.OK
		err = d.drain(ctx)
	}

	got.Done = liked.OK
	got.Rate = float64(liked.OK) / time.Since(began).Seconds()
	got.CPU = meter(liked.OK)
	got.P99 = float64(liked.Latency.ValueAtQuantile(99)) / 1000
	got.Set(failedRequests, float64(run.Unsent+liked.Sent-liked.OK))
	return got, err
}

// mostLikes returns how many likes a closed loop may send, or 0 for no limit. From tier 3 on, the log would otherwise accept
// many times the likes that the disks can count in that time.
func (d *diskSystem) mostLikes(length time.Duration) int64 {
	if d.site == nil || d.site.tier < 3 || d.speed.IOPS == 0 {
		return 0
	}
	return int64(d.predictLikes(d.speed) * length.Seconds())
}

// newMeter starts to measure CPU time, with the servers of all databases as one. The function that it returns
// gives the time per request.
func (d *diskSystem) newMeter() func(requests int64) map[string]float64 {
	pids := maps.Clone(d.pids)
	others := make([]string, 0, len(d.postgres()))
	for i, pg := range d.postgres()[1:] {
		others = append(others, fmt.Sprint(database, i))
		pids[others[i]] = pg.PID
	}
	meter := runner.NewMeter(false, pids)

	return func(requests int64) map[string]float64 {
		cpu := meter.PerLike(requests)
		for _, name := range others {
			cpu[database] += cpu[name]
			delete(cpu, name)
		}
		return cpu
	}
}

// addFeeds adds a case with visits at a fixed rate.
func (d *diskSystem) addFeeds(p *part, disk containers.DiskSpeed, rate float64) {
	d.add(p, feedsOn(disk), func(ctx context.Context, length time.Duration) (runner.Sample, error) {
		return d.afterVisits(ctx, disk, rate, func(visitors *crowd) (runner.Sample, error) {
			return visitors.measure(ctx, d.pids, rate, length)
		})
	})
}

// afterVisits fills the buffers, and sends visits first without a limit and then on the disk. It then calls run on that
// disk, and checks the visitors' feeds.
func (d *diskSystem) afterVisits(
	ctx context.Context, disk containers.DiskSpeed, rate float64, run func(*crowd) (runner.Sample, error),
) (got runner.Sample, err error) {
	if _, err := d.fillBuffers(ctx); err != nil {
		return got, err
	}
	visitors, err := d.crowd(d.users)
	if err != nil {
		return got, err
	}
	if _, err := load.Run(ctx, visitors.at(d.users.address, rate, d.warmup(pageWarmup))); err != nil {
		return got, err
	}

	visitors.keepsFeeds = true
	err = d.at(disk, func() error {
		if _, err := load.Run(ctx, visitors.at(d.users.address, rate, d.warmup(2*settleTime))); err != nil {
			return err
		}
		got, err = d.counting(func() (runner.Sample, error) { return run(visitors) })
		return err
	})
	return got, errors.Join(err, visitors.checkFeeds())
}

// addSteadyLikes adds a case that counts disk operations for nine times the usual length, so that it includes Cassandra's
// compactions. It begins and ends with a checkpoint of Postgres. The disks have a latency but no limit on their rate.
func (d *diskSystem) addSteadyLikes(p *part) {
	const rate = 1000
	d.add(p, "steady likes", func(ctx context.Context, length time.Duration) (got runner.Sample, err error) {
		checkpoint := func() error { return d.pg.Do(ctx, "postgres", "checkpoint") }
		if _, err := d.likes(ctx, rate, d.warmup(2*settleTime)); err != nil {
			return got, err
		}
		if err := checkpoint(); err != nil {
			return got, err
		}

		err = d.at(containers.DiskSpeed{Latency: commonDisk.Latency}, func() error {
			got, err = d.counting(func() (runner.Sample, error) {
				got, err := d.likes(ctx, rate, 9*length)
				return got, errors.Join(err, checkpoint())
			})
			return err
		})
		return got, err
	})
}

// addCheckpoints adds a case in which SQLite's real disk takes few writes a second. It runs for six times the usual
// length, so that the WAL fills several times.
func (d *diskSystem) addCheckpoints(p *part) {
	name := runner.Traffic(fmt.Sprintf("visits at %d writes a second", commonDisk.IOPS))
	d.add(p, name, func(ctx context.Context, length time.Duration) (runner.Sample, error) {
		limit, err := use(ctx, d.lab, "write limit", func(ctx context.Context) (*containers.WriteLimit, error) {
			return containers.OpenWriteLimit(ctx, d.Dir, uint64(commonDisk.IOPS)) //nolint:gosec // it is positive
		})
		if err != nil {
			return runner.Sample{}, err
		}
		if err := limit.Add(ctx, d.pids[api]); err != nil {
			return runner.Sample{}, err
		}
		return d.visits(ctx, d.visitRate, 6*length)
	})
}
