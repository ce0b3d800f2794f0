package runner

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"likectl/benchmarks/load"
)

// Script makes and judges the requests of one connection.
type Script struct {
	// Next appends a request and says how many likes or reads it has.
	Next func(b []byte) (request []byte, n int64)
	// Good says whether a response is the expected one.
	Good func(status int, body []byte) bool
}

// Load is HTTP traffic to one server.
type Load struct {
	Address     string
	Connections int
	// Rate is in requests per second, with Poisson arrivals. 0 is a closed loop.
	Rate float64
	// Duration includes Warmup, which is left out of the rate and the latencies.
	Duration, Warmup time.Duration
	// Requests ends a closed loop after this many requests. 0 means no limit.
	Requests int64
	Script   func(connection int) Script
	// PIDs are the processes whose CPU time is counted, besides this one.
	PIDs map[string]int
	// Drain, if set, returns when the server has worked off the likes that it acknowledged.
	// Its time is part of the rate and of the CPU time.
	Drain func(ctx context.Context, acknowledged int64) error
}

// Names in Sample.Extra.
const (
	Accepted = "accepted_per_s" // the rate without Load.Drain
	Late     = "late_p99_ms"    // the generator's own lateness
	Slowest  = "slowest_ms"
)

// Drive sends a load. unsure counts the likes without a good response. It and Sample.Done are valid even after an error.
func Drive(ctx context.Context, l Load) (s Sample, unsure int64, err error) {
	var to tally
	threads := 0
	if l.Rate == 0 {
		threads = 1 // more threads would take CPU time from the servers just to wake each other
	}
	m := NewMeter(true, l.PIDs)
	got, err := load.Run(ctx, load.Config{
		Network: "tcp", Address: l.Address, Connections: l.Connections, Rate: l.Rate, Poisson: l.Rate > 0, Requests: l.Requests,
		Warmup: l.Warmup, Duration: l.Duration - l.Warmup, Timeout: 30 * time.Second, Seed: 1, Kinds: 1, Threads: threads,
		Source: func(i int) load.Source { return &source{Script: l.Script(i), to: &to} },
	})
	s.Done, unsure = to.good.Load(), to.bad.Load()
	if got.Kinds == nil {
		return s, unsure, err
	}
	k, took := got.Kinds[0], got.Took
	measured := float64(k.OK) * float64(s.Done) / float64(max(1, to.answers.Load()))
	if l.Drain != nil && err == nil {
		s.Set(Accepted, measured/took.Seconds())
		began := time.Now()
		err = l.Drain(ctx, s.Done)
		took += time.Since(began)
	}
	s.Rate, s.CPU = measured/took.Seconds(), m.PerLike(s.Done)
	s.P50, s.P99 = float64(k.Latency.ValueAtQuantile(50))/1000, float64(k.Latency.ValueAtQuantile(99))/1000
	if l.Rate > 0 {
		s.Set(Slowest, float64(k.Latency.Max())/1000)
		s.Set(Late, float64(got.Late.ValueAtQuantile(99))/1000)
	}
	if err == nil && (s.Done == 0 || unsure*1000 > s.Done) {
		err = fmt.Errorf("%d of %d requests failed: %.500s", k.Sent-k.OK, k.Sent, fmt.Sprint(k.Errors))
	}
	return s, unsure, err
}

// tally counts the likes or reads of a run over all connections.
type tally struct{ good, bad, answers atomic.Int64 }

// source wraps a script and counts its results.
type source struct {
	Script

	to   *tally
	size int64
}

// Next implements [load.Source].
func (s *source) Next(b []byte) ([]byte, load.Kind) {
	b, s.size = s.Script.Next(b)
	s.to.bad.Add(s.size) // counted as failed until the response arrives
	return b, 0
}

// Answered implements [load.Source].
func (s *source) Answered(_ load.Kind, status int, body []byte) string {
	if !s.Good(status, body) {
		return fmt.Sprintf("%.120s.", body)
	}
	s.to.bad.Add(-s.size)
	s.to.good.Add(s.size)
	s.to.answers.Add(1)
	return ""
}
