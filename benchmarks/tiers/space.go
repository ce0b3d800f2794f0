package main

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"likectl/benchmarks/baseline"
	"likectl/benchmarks/runner"
	"likectl/pkg/retry"
)

const (
	edgeBytes   runner.Traffic = "edges"
	cacheBytes  runner.Traffic = "cached items"
	perMillion                 = "MB_per_million"
	spaceSuffix                = " space"
)

// space measures the size of edges in Postgres.
func (l *lab) space(tier1 *system) part {
	p := part{name: "space", rounds: 1, timeout: time.Minute, about: "Edges in Postgres with their indexes, after the runs above."}
	p.add(tierName(1)+spaceSuffix, edgeBytes, tier1, func(ctx context.Context, _ time.Duration) (got runner.Sample, _ error) {
		var bytes float64
		err := tier1.pools[0].QueryRow(ctx, "select pg_total_relation_size('edges')").Scan(&bytes)
		got.Set(perMillion, bytes/float64(tier1.edges))
		return got, err
	})
	return p
}

// itemSpace measures how much memory Redis needs to cache the four counts of one item.
func (l *lab) itemSpace(s *site) part {
	p := part{name: "space in Redis", rounds: 1, timeout: 10 * time.Minute, about: "The growth of used_memory while four counts of every item are read, with `redis.key_per_item`."}
	p.add(s.title(), cacheBytes, s, s.cacheSize)
	return p
}

func (s *site) cacheSize(ctx context.Context, _ time.Duration) (got runner.Sample, err error) {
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
	// Before each pass, let the in-process cache expire. A pass without misses then proves that Redis has all counts.
	err = eventually(ctx, "Redis has all counts", 0, func() (bool, error) {
		if err := retry.Sleep(ctx, refreshAfterUse); err != nil {
			return false, err
		}
		misses, err := s.increase(ctx, countMisses, func() (err error) {
			for first := int64(1); first <= s.of.Items && err == nil; first += pageSize {
				items := consecutive(first)
				err = s.call(ctx, http.MethodGet, string(s.appendPath(nil, feed, items[:])), s.Token, "", nil)
			}
			return err
		})
		return misses == 0, err
	})
	after, failed := used()
	got.Set(perMillion, (after-before)/float64(s.of.Items))
	return got, errors.Join(err, failed)
}
