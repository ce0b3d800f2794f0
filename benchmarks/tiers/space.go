package main

import (
	"context"
	"errors"
	"strconv"
	"time"

	"likectl/benchmarks/baseline"
	"likectl/benchmarks/process"
	"likectl/benchmarks/runner"
)

const edgeBytes runner.Traffic = "edges"

const (
	liveHeap    = "live_heap_MB"
	redisMemory = "Redis_MB"
	perMillion  = "MB_per_million"
	spaceSuffix = " space"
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

// liveHeap returns the megabytes of the API's heap after a collection.
func (s *site) liveHeap(ctx context.Context) (float64, error) {
	if _, err := get(ctx, s.api.admin+"/debug/pprof/heap?gc=1"); err != nil {
		return 0, err
	}
	m, err := s.api.metrics(ctx)
	return m.sum("go_memstats_heap_alloc_bytes") / 1e6, err
}

// footprint reads every item, and then measures the API's live heap and the memory of Redis.
func (s *site) footprint(ctx context.Context, _ time.Duration) (got runner.Sample, err error) {
	if err := errors.Join(s.warm(ctx), s.browse(ctx, s.Items/pageSize, pageSize)); err != nil {
		return got, err
	}
	heap, err := s.liveHeap(ctx)
	got.Set(liveHeap, heap)
	got.Set(peakMemory, float64(process.PeakMemory(s.api.PID()))/1e6)
	if err != nil || s.tier < 2 {
		return got, err
	}
	c := baseline.RedisClient(s.redis.Addr(), 1)
	info, err := c.InfoMap(ctx, "memory").Result()
	used, notNumber := strconv.ParseFloat(info["Memory"]["used_memory"], 64)
	got.Set(redisMemory, used/1e6)
	return got, errors.Join(err, notNumber, c.Close())
}
