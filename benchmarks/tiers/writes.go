package main

import (
	"bytes"
	"context"
	"time"

	"likectl/benchmarks/harness/runner"
)

// batch is a load with pageSize likes in each request.
const batch runner.Traffic = "batch"

const (
	// pageSize is the number of likes in a batch, and the number of items on a page.
	pageSize = 50
	// The number of client connections when each request has one like (singles), and when it has 50 likes or items
	// (batches).
	singles, batches = 256, 64
	// warmup is how long a load runs before its measurement starts.
	warmup = 500 * time.Millisecond
)

// writes returns a load that sends likes, and the number of likes in each request.
func (s *system) writes(load runner.Traffic, d time.Duration) (l runner.Load, size int) {
	l, size = runner.Load{Connections: singles, Duration: d}, 1
	if load == batch {
		l.Connections, size = batches, pageSize
	}
	if l.Script = s.script; l.Script != nil {
		return l, size
	}
	l.Script = func(int) runner.Script {
		pick := runner.NewPicker(runner.Spread)
		return s.likes(size, pick.Like)
	}
	return l, size
}

// likes wraps [runner.Likes] so that a request fails if its like was only spooled.
func (s *system) likes(size int, draw func() (item, user int64)) runner.Script {
	script := runner.Likes(s.api.Addr, s.Token, size, draw)
	script.Good = func(status int, body []byte) bool {
		return runner.EveryEntry(status, body) && !bytes.Contains(body, []byte("pted")) // matches "accepted"; starting at a rare letter is faster
	}
	return script
}

// write sends likes and waits until they are counted.
func (s *system) write(ctx context.Context, l runner.Load) (runner.Sample, error) {
	l.Address, l.PIDs = s.api.Addr, s.pids
	if s.aggregator != nil {
		l.Drain = func(ctx context.Context, acknowledged int64) error {
			s.aggregator.due += acknowledged
			return s.drain(ctx)
		}
	}
	got, _, err := runner.Drive(ctx, l)
	s.unchecked = true
	return got, err
}

// bounded sends likes as fast as possible, and waits until they are counted. From tier 3 on, the server accepts likes
// faster than it counts them, so that wait could be long. At those tiers, bounded sends only about as many likes as
// can be counted within d, judging by the highest rate measured so far.
func (s *system) bounded(ctx context.Context, load runner.Traffic, d time.Duration) (runner.Sample, error) {
	l, size := s.writes(load, d)
	if s.aggregator != nil {
		const least = 500 // minimum number of likes to send
		l.Requests = int64(max(least, 1.2*s.counted[load]*d.Seconds())) / int64(size)
	}
	got, err := s.write(ctx, l)
	s.counted[load] = max(s.counted[load], got.Rate)
	return got, err
}

// closedLoop returns a measurement that sends likes as fast as the server responds.
func (s *system) closedLoop(load runner.Traffic) measure {
	return func(ctx context.Context, d time.Duration) (got runner.Sample, err error) {
		run := func(d time.Duration) func() error {
			return func() (err error) {
				got, err = s.bounded(ctx, load, d)
				return err
			}
		}
		if s.counted[load] == 0 { // discard the first run, because the rate of a cold server is not typical
			err = run(warmup / 5)()
		}
		if err == nil {
			err = longEnough(warmup, run(warmup))
		}
		if err == nil {
			err = s.profiled(ctx, load, d, func() error {
				return longEnough(d, func() error { return s.countingRedis(ctx, load, &got, run(d)) })
			})
		}
		return got, err
	}
}

// longEnough repeats run until one call lasts at least two thirds of d. Early calls can be too short, because
// [system.bounded] limits the number of likes by the highest rate that it has measured so far.
func longEnough(d time.Duration, run func() error) error {
	for {
		began := time.Now()
		if err := run(); err != nil || time.Since(began) >= d*2/3 {
			return err
		}
	}
}
