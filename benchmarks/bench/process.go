package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"github.com/prometheus/procfs"

	"likectl/benchmarks/result"
	"likectl/pkg/api/metricsclient"
	"likectl/pkg/base/retry"
)

// watch reads the processor time of processes and their descendants.
type watch struct {
	names  []string
	pids   map[string]int
	from   map[string]time.Duration // CPU time of each process at the start of the measurement
	last   map[string]time.Duration // CPU time of each process at the latest call of step
	lastAt time.Time
	// machine is the CPU time of the whole machine at the start of the measurement.
	machine procfs.CPUStat
	ready   chan struct{}
}

func newWatch(pids map[string]int) *watch {
	w := &watch{pids: pids, ready: make(chan struct{})}
	for name := range pids {
		w.names = append(w.names, name)
	}
	slices.Sort(w.names)
	return w
}

// start takes the first reading after a delay.
func (w *watch) start(ctx context.Context, after time.Duration) {
	go func() {
		defer close(w.ready)
		_ = retry.Sleep(ctx, after) // cancellation also stops the run
		w.from, w.lastAt = w.read(), time.Now()
		w.last = w.from
		w.machine = machineTimes()
	}()
}

// step returns the average number of cores that each process has used since the previous call.
func (w *watch) step() map[string]float64 {
	<-w.ready
	if len(w.names) == 0 {
		return nil
	}
	now, at := w.read(), time.Now()
	used := make(map[string]float64, len(now))
	for name, cpu := range now {
		used[name] = float64(cpu-w.last[name]) / float64(at.Sub(w.lastAt))
	}
	w.last, w.lastAt = now, at
	return used
}

// stop returns each process's total CPU time.
func (w *watch) stop(requests int64) []result.Process {
	<-w.ready
	now := w.read()
	out := make([]result.Process, 0, len(w.names)+1)
	for _, name := range w.names {
		used := now[name] - w.from[name]
		out = append(out, result.Process{Name: name, CPU: used.Seconds(), PerRequest: perRequest(used, requests)})
	}
	return out
}

// busy returns the share of its CPU time that the machine has not been idle, or 0 if that is unknown.
func (w *watch) busy() float64 {
	<-w.ready
	used := func(s procfs.CPUStat) float64 { return s.User + s.Nice + s.System + s.IRQ + s.SoftIRQ + s.Steal }
	idle := func(s procfs.CPUStat) float64 { return s.Idle + s.Iowait }
	now := machineTimes()
	busy := used(now) - used(w.machine)
	if busy <= 0 {
		return 0
	}
	return busy / (busy + max(0, idle(now)-idle(w.machine)))
}

// machineTimes returns the CPU times of all cores together. They are 0 on a system without /proc.
func machineTimes() procfs.CPUStat {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return procfs.CPUStat{}
	}
	stat, _ := proc.Stat()
	return stat.CPUTotal
}

func (w *watch) read() map[string]time.Duration {
	times := processTimes()
	out := make(map[string]time.Duration, len(w.names))
	for _, name := range w.names {
		for pid, p := range times {
			if descends(times, pid, w.pids[name]) {
				out[name] += p.cpu
			}
		}
	}
	return out
}

// processTime holds fields of /proc/PID/stat.
type processTime struct {
	parent int
	cpu    time.Duration
}

// CPU returns the processor time that a process and its descendants have used.
func CPU(pid int) time.Duration {
	w := watch{names: []string{""}, pids: map[string]int{"": pid}}
	return w.read()[""]
}

// tick is the unit of CPU times in /proc/PID/stat. USER_HZ is 100 on Linux.
const tick = 10 * time.Millisecond

// processTimes reads the CPU time of every process. The time of a process includes that of its children that have exited.
func processTimes() map[int]processTime {
	all := map[int]processTime{}
	procs, _ := procfs.AllProcs() // none on a system without /proc
	for _, p := range procs {
		if s, err := p.Stat(); err == nil { // Stat fails if the process has exited
			all[p.PID] = processTime{parent: s.PPID, cpu: (time.Duration(s.UTime+s.STime) + time.Duration(s.CUTime+s.CSTime)) * tick}
		}
	}
	return all
}

// descends reports whether pid is root or a descendant of root.
func descends(all map[int]processTime, pid, root int) bool {
	for range len(all) {
		if pid == root {
			return true
		}
		p, ok := all[pid]
		if !ok || p.parent == 0 {
			return false
		}
		pid = p.parent
	}
	return false
}

// CheckProcess returns an error if there is no such process.
func CheckProcess(pid int) error {
	_, err := procfs.NewProc(pid)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("there is no process %d", pid)
	}
	return err
}

// readMetrics reads the server's metrics after the given delay, and sends them on the returned channel. It sends nil if
// they cannot be read.
func (c *Config) readMetrics(ctx context.Context, after time.Duration) <-chan *metricsclient.Reading {
	out := make(chan *metricsclient.Reading, 1)
	if c.Metrics == nil {
		out <- nil
		return out
	}
	go func() {
		_ = retry.Sleep(ctx, after) // cancellation also stops the run
		r, err := c.Metrics.Read(ctx)
		if err != nil {
			r = nil
		}
		out <- r
	}()
	return out
}

// readServer records the server's tier, and the change in the server's metrics since an earlier reading.
func (c *Config) readServer(ctx context.Context, r *result.Run, before *metricsclient.Reading) {
	if before == nil {
		return
	}
	now, err := c.Metrics.Read(ctx)
	if err != nil {
		return // the metrics are optional
	}
	v := metricsclient.SignalsBetween(before, now)
	r.Target.Tier = v.Tier
	r.Target.Embedded = v.Embedded
	r.Server = result.Server{Commits: math.Round(v.Commits * v.Seconds), Operations: math.Round(v.Likes * v.Seconds), Lag: v.LagSeconds}
}
