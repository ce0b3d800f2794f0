package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/runner"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/porttest"
)

// Keys of Sample.Extra, for each request. Commands include those of scripts.
const redisCommands, redisTrips = "Redis_commands", "Redis_round_trips"

// openRedis starts one server. With -redis-cluster it is a cluster of one node, in which a command has one slot.
func (l *lab) openRedis(ctx context.Context) (*containers.Redis, error) {
	if !l.redisCluster {
		return containers.OpenRedis(ctx)
	}
	bus, err := porttest.Free(ctx, 1)
	if err != nil {
		return nil, err
	}
	r, err := containers.OpenRedis(ctx, "--cluster-enabled", "yes", "--cluster-announce-ip", "127.0.0.1", "--cluster-port", strconv.Itoa(bus[0]))
	if err != nil {
		return r, err
	}
	c := baseline.RedisClient(r.Addr(), 1)
	if err = c.ClusterAddSlotsRange(ctx, 0, 1<<14-1).Err(); err == nil {
		err = eventually(ctx, "the Redis Cluster is up", 100*time.Millisecond, func() (bool, error) {
			info, err := c.ClusterInfo(ctx).Result()
			return strings.Contains(info, "cluster_state:ok"), err
		})
	}
	return r, errors.Join(err, c.Close())
}

// countingRedis runs a step that fills in a sample, and adds Redis's work to it. With -profile it also stores INFO commandstats.
func (s *system) countingRedis(ctx context.Context, load runner.Traffic, got *runner.Sample, step func() error) (err error) {
	if s.tier < 2 {
		return step()
	}
	c := baseline.RedisClient(s.redis.Addr(), 1)
	defer func() { err = errors.Join(err, c.Close()) }()
	if err := errors.Join(c.ConfigResetStat(ctx).Err(), step()); err != nil {
		return err
	}
	info, err := c.InfoMap(ctx, "stats").Result()
	if err != nil {
		return err
	}
	for name, field := range map[string]string{redisCommands: "total_commands_processed", redisTrips: "total_reads_processed"} {
		n, err := strconv.ParseFloat(info["Stats"][field], 64)
		if err != nil {
			return fmt.Errorf("%s of INFO: %w", field, err)
		}
		got.Set(name, n/float64(max(got.Done, 1)))
	}
	if s.profile == "" {
		return nil
	}
	stats, err := c.Info(ctx, "commandstats").Result()
	return errors.Join(err, os.WriteFile(s.profilePath(load, "redis.txt"), fmt.Appendf(nil, "%d requests\n%s", got.Done, stats), 0o644))
}

func (s *system) flushRedis(ctx context.Context) error {
	c := baseline.RedisClient(s.redis.Addr(), 1)
	return errors.Join(c.FlushAllAsync(ctx).Err(), c.Close())
}
