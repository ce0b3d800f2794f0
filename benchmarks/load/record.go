package load

import (
	"slices"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Latencies are recorded from 1 µs to a minute, with three significant digits. Per-second histograms use two digits.
const (
	maxLatency     = int64(time.Minute / time.Microsecond)
	digits         = 3
	intervalDigits = 2
)

// Kind identifies a kind of request within a run. Kinds are numbered from 0.
type Kind uint8

// Stats holds the statistics for one kind of request.
type Stats struct {
	// Sent is the number of requests, and OK is the number that succeeded. Errors counts the failures by status, or
	// under the key "connection" if there was no response.
	Sent, OK int64
	Errors   map[string]int64
	// Latency is measured from when a request was due. Service is measured from when it was sent. Both are in
	// microseconds, and exclude failed requests.
	Latency, Service *hdrhistogram.Histogram
}

// Interval holds the statistics for one second of a run.
type Interval struct {
	At         time.Duration // the interval's end, relative to the start of the measurement
	OK, Failed int64
	P50, P99   time.Duration
}

// shard holds the statistics for a subset of the connections. A run uses several shards to reduce lock contention.
type shard struct {
	mu    sync.Mutex
	kinds []Stats
	// late records how many microseconds after its due time each request was sent. Requests that had to wait for a free
	// connection are left out, so it shows only the generator's own delay.
	late     *hdrhistogram.Histogram
	interval *hdrhistogram.Histogram
	ok, bad  int64  // successes and failures in the current interval
	timed    []Kind // see Config.IntervalKinds
	_        [64]byte
}

func newShard(kinds int) *shard {
	s := &shard{kinds: make([]Stats, kinds), late: histogram(digits), interval: histogram(intervalDigits)}
	for i := range s.kinds {
		s.kinds[i] = Stats{Errors: map[string]int64{}, Latency: histogram(digits), Service: histogram(digits)}
	}
	return s
}

func histogram(digits int) *hdrhistogram.Histogram { return hdrhistogram.New(1, maxLatency, digits) }

// record adds one request to the statistics. An empty fault means that it succeeded.
func (s *shard) record(k Kind, latency, service, late time.Duration, idle bool, fault string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := &s.kinds[k]
	st.Sent++
	if idle {
		recordDuration(s.late, late)
	}
	if fault != "" {
		st.Errors[fault]++
		s.bad++
		return
	}
	st.OK++
	s.ok++
	recordDuration(st.Latency, latency)
	recordDuration(st.Service, service)
	if s.timed == nil || slices.Contains(s.timed, k) {
		recordDuration(s.interval, latency)
	}
}

// recordDuration records d in microseconds, clamped to the histogram's range.
func recordDuration(h *hdrhistogram.Histogram, d time.Duration) {
	_ = h.RecordValue(min(max(1, int64(d/time.Microsecond)), maxLatency)) // always in range
}

// drain ends the current interval. It merges the interval's latencies into the given histogram, and returns the numbers
// of successes and failures.
func (s *shard) drain(into *hdrhistogram.Histogram) (ok, bad int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	into.Merge(s.interval)
	s.interval.Reset()
	ok, bad = s.ok, s.bad
	s.ok, s.bad = 0, 0
	return ok, bad
}
