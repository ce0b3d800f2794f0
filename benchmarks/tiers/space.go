package main

import (
	"context"
	"time"

	"likectl/benchmarks/harness/runner"
)

const space runner.Traffic = "space"

// bytesEach is a key of Sample.Extra.
const bytesEach = "bytes_each"

// likeBytes measures the size of a like in Postgres.
func (s *site) likeBytes(ctx context.Context, _ time.Duration) (got runner.Sample, err error) {
	var size float64
	err = s.pools[0].QueryRow(ctx, "select pg_total_relation_size('edges')::float8 / count(*) from edges").Scan(&size)
	got.Set(bytesEach, size)
	return got, err
}

// liveHeap returns the megabytes of the API's heap after a collection.
func (s *site) liveHeap(ctx context.Context) (float64, error) {
	if _, err := get(ctx, s.api.admin+"/debug/pprof/heap?gc=1"); err != nil {
		return 0, err
	}
	m, err := s.api.metrics(ctx)
	return m.sum("go_memstats_heap_alloc_bytes") / 1e6, err
}
