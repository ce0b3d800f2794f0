package runner

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"likectl/benchmarks/bench"
)

// Sample is one case's result in one round.
type Sample struct {
	// Round counts from 0.
	Round int `json:"round"`
	// Rate is in likes, or reads, per second.
	Rate float64 `json:"per_s"`
	// Done is the number of successful operations in the round.
	Done int64 `json:"done"`
	// CPU is the processor time by process, in microseconds per like or read. It includes the load generator.
	CPU map[string]float64 `json:"cpu_us"`
	// Syncs is the number of fsyncs per like, and WAL is the number of log bytes per like. They are 0 if not measured.
	Syncs float64 `json:"fsyncs,omitempty"`
	WAL   float64 `json:"wal_bytes,omitempty"`
	// P50 and P99 are latencies in milliseconds, or 0 if not measured.
	P50 float64 `json:"p50_ms,omitempty"`
	P99 float64 `json:"p99_ms,omitempty"`
	// Drifted is the number of wrong counters. It must be 0 unless the system is known to miscount.
	Drifted int64 `json:"drifted,omitempty"`
	// Extra holds measurements specific to this case, by name.
	Extra map[string]float64 `json:"extra,omitempty"`
}

// Set stores a measure in Extra.
func (s *Sample) Set(name string, v float64) {
	if s.Extra == nil {
		s.Extra = map[string]float64{}
	}
	s.Extra[name] = v
}

// Roles of processes in Sample.CPU.
const (
	Own      = "load"     // this process, which generates the load
	Server   = "server"   // the HTTP server
	Database = "database" // Postgres or Redis
	Client   = "client"   // pgbench
)

// Meter measures the CPU time that a set of processes has used since NewMeter.
type Meter struct {
	pids   map[string]int
	self   bool // also measure the current process, excluding the servers that it started
	before map[string]time.Duration
}

// NewMeter starts measuring the given processes. If self is true, it measures the current process too.
func NewMeter(self bool, pids map[string]int) *Meter {
	m := &Meter{pids: pids, self: self}
	m.before = m.read()
	return m
}

func (m *Meter) read() map[string]time.Duration {
	out := make(map[string]time.Duration, len(m.pids)+1)
	for name, pid := range m.pids {
		out[name] = bench.CPU(pid)
	}
	if m.self {
		out[Own] = selfCPU()
	}
	return out
}

// PerLike returns each process's CPU time since NewMeter, in microseconds, divided by n.
func (m *Meter) PerLike(n int64) map[string]float64 {
	out := make(map[string]float64, len(m.pids)+1)
	for name, cpu := range m.read() {
		out[name] = PerOne(cpu-m.before[name], n)
	}
	return out
}

// selfCPU returns the processor time of this process.
func selfCPU() time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		return 0 // cannot fail with these arguments
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// PerOne divides processor time by n, in microseconds.
func PerOne(cpu time.Duration, n int64) float64 {
	return float64(cpu) / float64(time.Microsecond) / float64(max(n, 1))
}

// ErrWrong means that a store lost or miscounted likes. It ends the benchmark.
var ErrWrong = errors.New("wrong counts")

// Account summarizes a store's contents after a round: the number of stored likes (Edges), the sum of all counters
// (Counted), and the number of wrong counters (Drifted).
type Account struct {
	Edges, Counted, Drifted int64
}

// Settle returns ErrWrong unless the store's contents match the acknowledged writes. The argument unsure is the number
// of writes that failed or got no response. Each of those may or may not be stored.
func (a Account) Settle(acknowledged, unsure int64) error {
	switch {
	case a.Drifted > 0 || a.Edges != a.Counted:
		return fmt.Errorf("%w: %d counts differ from their edges: %d counted, %d edges", ErrWrong, a.Drifted, a.Counted, a.Edges)
	case a.Edges < acknowledged || a.Edges > acknowledged+unsure:
		return fmt.Errorf("%w: %d likes were acknowledged and %d had no good answer, but there are %d edges", ErrWrong, acknowledged, unsure, a.Edges)
	default:
		return nil
	}
}
