package runner

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"likectl/benchmarks/load"
)

// Script generates the requests of one connection, and checks the responses.
type Script struct {
	// Next appends a request to b. It also returns the number of operations (likes or reads) in the request.
	Next func(b []byte) (request []byte, n int64)
	// Good says whether a response is the expected one.
	Good func(status int, body []byte) bool
}

// Load is HTTP traffic to one server. Each connection sends its next request as soon as it has a response.
type Load struct {
	Address     string
	Connections int
	// Duration includes Warmup, which is left out of the rate and the latencies.
	Duration, Warmup time.Duration
	// Requests ends the run after this many requests. The default is no limit.
	Requests int64
	Script   func(connection int) Script
	// PIDs lists the processes whose CPU time is measured, by name. The current process is always measured too.
	PIDs map[string]int
	// Drain, if set, waits until the server has applied all likes that it acknowledged. The wait is included when the
	// rate and the CPU time are calculated.
	Drain func(ctx context.Context, acknowledged int64) error
}

// Accepted is a key of Sample.Extra: the rate, not counting the time spent in Load.Drain.
const Accepted = "accepted_per_s"

// Drive sends the load and measures it. Its second result is the number of operations that got a wrong response or
// none, so that their outcome is unknown. That number and s.Done are valid even if Drive returns an error.
func Drive(ctx context.Context, l Load) (s Sample, unsure int64, err error) {
	var to tally
	const threads = 1 // more would take CPU time from the servers just to wake each other
	m := NewMeter(false, l.PIDs)
	got, err := load.Run(ctx, load.Config{
		Network: "tcp", Address: l.Address, Connections: l.Connections, Requests: l.Requests,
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
	s.CPU[Own] = PerOne(got.CPU, int64(measured)) // without the cost of the meter
	s.P50, s.P99 = float64(k.Latency.ValueAtQuantile(50))/1000, float64(k.Latency.ValueAtQuantile(99))/1000
	if err == nil && (s.Done == 0 || unsure*1000 > s.Done) {
		err = fmt.Errorf("%d of %d requests failed: %.500s", k.Sent-k.OK, k.Sent, fmt.Sprint(k.Errors))
	}
	return s, unsure, err
}

// tally holds the totals of all connections: successful operations, failed operations, and successful responses.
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
