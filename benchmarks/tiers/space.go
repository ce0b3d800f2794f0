package main

import (
	"context"
	"errors"
	"strconv"
	"time"

	"likectl/benchmarks/baseline"
	"likectl/benchmarks/runner"
	"likectl/pkg/config"
	"likectl/pkg/retry"
)

const (
	edgeBytes   runner.Traffic = "edges"
	cacheBytes  runner.Traffic = "cached counts"
	perMillion                 = "MB_per_million"
	spaceSuffix                = " space"
)

// space is what edges take in Postgres and counts in Redis.
func (l *lab) space(tier1, tier2 *system) part {
	p := part{name: "space", rounds: 1, timeout: time.Minute, about: "Edges in Postgres with their indexes, after the runs above. " +
		"Cached counts by the growth of Redis's used_memory while 100,000 counts are read into it, multiplied by ten."}
	p.add(tierName(1)+spaceSuffix, edgeBytes, tier1, func(ctx context.Context, _ time.Duration) (got runner.Sample, _ error) {
		var bytes float64
		err := tier1.pools[0].QueryRow(ctx, "select pg_total_relation_size('edges')").Scan(&bytes)
		got.Set(perMillion, bytes/float64(tier1.edges))
		return got, err
	})
	p.add(tierName(2)+spaceSuffix, cacheBytes, tier2, tier2.cacheSize)
	return p
}

func (s *system) cacheSize(ctx context.Context, _ time.Duration) (got runner.Sample, err error) {
	c := baseline.RedisClient(s.redis.Addr(), 1)
	defer func() { err = errors.Join(err, c.Close()) }()
	used := func() (float64, error) {
		info, err := c.InfoMap(ctx, "memory").Result()
		all, e1 := strconv.ParseFloat(info["Memory"]["used_memory"], 64)
		buffers, e2 := strconv.ParseFloat(info["Memory"]["mem_clients_normal"], 64)
		return all - buffers, errors.Join(err, e1, e2)
	}
	if err := c.FlushAll(ctx).Err(); err != nil {
		return got, err
	}
	before, err := used()
	if err != nil {
		return got, err
	}
	// Redis has all counts once a pass misses none, although the in-process cache has expired.
	err = eventually(ctx, "Redis has all counts", 0, func() (bool, error) {
		if err := retry.Sleep(ctx, config.Default().Near.Fresh); err != nil {
			return false, err
		}
		misses, err := s.readAllCounts(ctx)
		return misses == 0, err
	})
	after, failed := used()
	got.Set(perMillion, (after-before)/runner.SpreadItems)
	return got, errors.Join(err, failed)
}
