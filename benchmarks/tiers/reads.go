package main

import (
	"bytes"
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"likectl/benchmarks/runner"
)

// withoutDatabase is the Sample.Extra key for the percentage of results that were served without a database query.
const withoutDatabase = "without_database_%"

func (s *system) read(ctx context.Context, l runner.Load) (runner.Sample, error) {
	l.Address, l.PIDs = s.api.Addr, s.pids
	got, _, err := runner.Drive(ctx, l)
	return got, err
}

// pageWarmup is how long reads are sent before their measurement starts. A new process is slower for its first 6 s.
// During that time it assumes that Redis may have failed over, and refreshes every cached count in use, not only the
// counts that have changed.
const pageWarmup = 8 * time.Second

// steady warms the server up, and then measures its highest read rate. The callback extracts the number of cache
// misses from the server's metrics.
func (s *system) steady(ctx context.Context, load runner.Traffic, l runner.Load, asked func(metrics) float64) (got runner.Sample, err error) {
	warm := l
	warm.Duration = pageWarmup
	if _, err := s.read(ctx, warm); err != nil {
		return got, err
	}
	misses, err := s.increase(ctx, asked, func() error {
		return s.profiled(ctx, load, l.Duration, func() (err error) {
			got, err = s.read(ctx, l)
			return err
		})
	})
	if err == nil && s.tier >= 2 {
		got.Set(withoutDatabase, 100*(1-misses/float64(got.Done)))
	}
	return got, err
}

// pages measures pages of counts with warm caches.
func (s *system) pages(ctx context.Context, d time.Duration) (runner.Sample, error) {
	if err := s.waitCompacted(ctx); err != nil {
		return runner.Sample{}, err
	}
	if err := s.warmCounts(ctx); err != nil {
		return runner.Sample{}, err
	}
	return s.steady(ctx, page, runner.Load{Connections: batches, Duration: d, Script: func(int) runner.Script {
		pick := runner.NewPicker(runner.Spread)
		return runner.Script{Good: runner.EveryEntry, Next: func(b []byte) ([]byte, int64) {
			return s.pageRequest(b, "/v1/counts", "", distinct(pick)), pageSize
		}}
	}}, countMisses)
}

// has measures has_liked for the active users.
func (s *system) has(ctx context.Context, d time.Duration) (runner.Sample, error) {
	err := s.sweep(ctx, activeUsers, func(b []byte, i int64) []byte { return s.pageRequest(b, "/v1/has_liked", s.tokens[i], consecutive(1)) },
		func(body []byte) bool { return bytes.Contains(body, []byte("true")) })
	if err != nil {
		return runner.Sample{}, err
	}
	l := runner.Load{Connections: batches, Duration: d, Script: func(int) runner.Script {
		pick := runner.NewPicker(runner.Spread)
		return runner.Script{Good: runner.EveryEntry, Next: func(b []byte) ([]byte, int64) {
			return s.pageRequest(b, "/v1/has_liked", s.tokens[pick.IntN(activeUsers)], distinct(pick)), pageSize
		}}
	}}
	return s.steady(ctx, has, l, func(m metrics) float64 { return m.sum("likectl_cache_reads_total", "edges", "miss") })
}

func countMisses(m metrics) float64 { return m.sum("likectl_cache_reads_total", "counters", "miss") }

// warmCounts reads all counts repeatedly until nearly all of them come from a cache. One pass may not be enough,
// because a server that has just started does not always cache the counts that it reads.
func (s *system) warmCounts(ctx context.Context) error {
	for range 6 { // give up after six passes; the measurement will show the remaining misses
		if misses, err := s.readAllCounts(ctx); err != nil || misses < runner.SpreadItems/100 {
			return err
		}
	}
	return nil
}

// readAllCounts reads the count of every item, and returns how many of them were not cached.
func (s *system) readAllCounts(ctx context.Context) (misses float64, err error) {
	return s.increase(ctx, countMisses, func() error {
		return s.sweep(ctx, runner.SpreadItems/pageSize,
			func(b []byte, i int64) []byte { return s.pageRequest(b, "/v1/counts", "", consecutive(1+i*pageSize)) },
			func(body []byte) bool { return !bytes.Contains(body, []byte(`"likes":0`)) })
	})
}

// sweep sends requests 0 to n-1 once each, and checks that the responses show the preloaded likes.
func (s *system) sweep(ctx context.Context, n int64, request func(b []byte, i int64) []byte, right func(body []byte) bool) error {
	var next atomic.Int64
	got, err := s.read(ctx, runner.Load{Connections: 8, Duration: 20 * time.Second, Requests: n, Script: func(int) runner.Script {
		return runner.Script{
			Next: func(b []byte) ([]byte, int64) { return request(b, next.Add(1)-1), 1 },
			Good: func(status int, body []byte) bool { return runner.EveryEntry(status, body) && right(body) },
		}
	}})
	if err == nil && next.Load() < n {
		return errors.New("too slow to warm the caches: " + got.String())
	}
	return err
}

// pageRequest appends a GET for a page of items.
func (s *system) pageRequest(b []byte, path, token string, items [pageSize]int64) []byte {
	b = append(append(append(b, "GET "...), path...), "?item_type=post&item_ids="...)
	for _, item := range items {
		b = append(strconv.AppendInt(b, item, 10), ',')
	}
	b = append(append(b[:len(b)-1], " HTTP/1.1\r\nHost: "...), s.api.Addr...)
	if token != "" {
		b = append(append(b, "\r\nAuthorization: Bearer "...), token...)
	}
	return append(b, "\r\n\r\n"...)
}

func consecutive(first int64) (items [pageSize]int64) {
	for i := range items {
		items[i] = first + int64(i)
	}
	return items
}

// distinct chooses random items for one request. No popular item appears twice.
func distinct(pick *runner.Picker) (items [pageSize]int64) {
	var taken [runner.Popular + 1]bool
	for i := range items {
		if items[i] = pick.Item(); items[i] <= runner.Popular {
			for taken[items[i]] {
				items[i] = 1 + pick.Int64N(runner.Popular)
			}
			taken[items[i]] = true
		}
	}
	return items
}
