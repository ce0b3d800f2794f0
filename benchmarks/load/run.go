package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"likectl/pkg/base/retry"
)

// Source generates the requests of one connection, and checks the responses. It is used by one goroutine.
type Source interface {
	// Next appends a whole HTTP/1.1 request to b. It returns the extended buffer and the kind of the request.
	Next(b []byte) ([]byte, Kind)
	// Answered checks a response. It returns "" if the response is correct, and otherwise describes the problem. The
	// body is valid only during the call.
	Answered(k Kind, status int, body []byte) (fault string)
}

// Config holds the settings of one run.
type Config struct {
	// Network and Address are passed to net.Dial.
	Network, Address string
	// Connections is the number of connections to open, at least 1.
	Connections int
	// Rate is in requests per second. If it is 0, each connection sends its next request as soon as it has a response
	// (a closed loop), and latency is measured from the time of sending.
	Rate float64
	// Poisson makes requests arrive at random intervals, as they do from many independent users.
	Poisson bool
	Burst   Burst
	// Warmup is how long to send requests before the measurement starts. Duration is the length of the measurement.
	Warmup, Duration time.Duration
	// Requests ends the run after this many requests. It applies only if Rate is 0. The default is no limit.
	Requests int64
	// Threads is the value of GOMAXPROCS during the run. The default, 0, means the number of cores plus one. If Rate
	// is 0, a single thread uses the least CPU time.
	Threads int
	// Patience is how long a scheduled request may wait for a free connection. After that, the request is dropped. 0
	// means no limit.
	Patience time.Duration
	// Timeout limits one request, starting when it is sent.
	Timeout time.Duration
	Seed    uint64
	// Kinds is how many kinds of requests there are.
	Kinds int
	// IntervalKinds are the kinds whose latencies an [Interval] has. The default is all.
	IntervalKinds []Kind
	// Source returns the request generator for the connection with the given index.
	Source func(connection int) Source
	// Tick is called after every second of the measurement, from one goroutine.
	Tick func(Interval)
}

// Result holds a run's measurements.
type Result struct {
	// Took is the time from the end of the warm-up to the last response.
	Took time.Duration
	// Due is the number of requests that were scheduled during the measurement.
	Due int64
	// Kinds are the statistics by Kind.
	Kinds     []Stats
	Intervals []Interval
	// Late records how many microseconds after its due time each request was sent. Requests that had to wait for a free
	// connection are left out, so it shows only the generator's own delay.
	Late *hdrhistogram.Histogram
	// Unsent is the number of requests that were dropped because the queue was full or they waited longer than
	// Config.Patience.
	Unsent int64
	// CPU is the CPU time that this process used after the warm-up.
	CPU time.Duration
}

// maxBacklog is the maximum number of requests that can wait for a free connection. At 10,000 requests a second, it is
// enough for more than a minute.
const maxBacklog = 1 << 20

// Validate returns an error that names what is out of range.
func (c *Config) Validate() error {
	switch {
	case c.Connections < 1 || c.Connections > 100_000:
		return fmt.Errorf("%d connections, want 1 to 100000", c.Connections)
	case c.Patience < 0:
		return errors.New("patience must not be less than 0")
	case c.Rate < 0 || c.Rate > 10_000_000:
		return fmt.Errorf("a rate of %g per second, want 0 to 10000000", c.Rate)
	case c.Duration <= 0 || c.Warmup < 0 || c.Timeout <= 0:
		return errors.New("duration and timeout must be more than 0, warm-up not less")
	case c.Burst.Factor != 0 && (c.Burst.Factor < 1 || c.Burst.Every <= 0 || c.Burst.Length <= 0 || c.Burst.Length > c.Burst.Every):
		return errors.New("a burst needs a factor of 1 or more and a length of at most its period")
	default:
		return nil
	}
}

// run is a run in progress.
type run struct {
	cfg    Config
	start  time.Time
	due    chan time.Duration
	shards []*shard
	stop   context.Context // ends the run if cfg.Rate is 0
	unsent atomic.Int64
	taken  atomic.Int64 // requests started so far, to enforce cfg.Requests
	count  int64
}

// Run generates the load and returns the measurements. If the context ends, it returns a partial result with the error.
func Run(ctx context.Context, cfg Config) (Result, error) {
	if err := cfg.Validate(); err != nil {
		return Result{}, err
	}

	// By default, add one to GOMAXPROCS, because the dispatching thread holds a Go processor (P) even while it sleeps.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(cmp.Or(cfg.Threads, runtime.NumCPU()+1)))

	r := &run{cfg: cfg, start: time.Now(), shards: make([]*shard, min(cfg.Connections, 4))}
	for i := range r.shards {
		r.shards[i] = newShard(cfg.Kinds)
		r.shards[i].timed = cfg.IntervalKinds
	}
	end := cfg.Warmup + cfg.Duration
	var cancel context.CancelFunc
	r.stop, cancel = context.WithTimeout(ctx, end)
	defer cancel()
	if cfg.Rate > 0 {
		r.due = make(chan time.Duration, maxBacklog)
	}

	var conns, watch sync.WaitGroup
	for i := range cfg.Connections {
		conns.Go(func() { r.connection(ctx, i) })
	}
	var out Result
	done := make(chan struct{})
	watch.Go(func() { out.Intervals = r.intervals(done) })
	cpu := cpuAt(ctx, cfg.Warmup)

	var err error
	if cfg.Rate > 0 {
		err = r.dispatch(ctx, end)
		close(r.due)
	}
	conns.Wait()

	out.Took = time.Since(r.start) - cfg.Warmup
	out.CPU = cpuTime() - <-cpu
	close(done)
	watch.Wait()
	r.sum(&out)
	return out, errors.Join(err, ctx.Err())
}

// dispatch queues each request for the connections when it becomes due.
func (r *run) dispatch(ctx context.Context, end time.Duration) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	sleep, err := newSleeper(r.start)
	if err != nil {
		return fmt.Errorf("clock: %w", err)
	}
	s := schedule{rate: r.cfg.Rate, burst: r.cfg.Burst}
	if r.cfg.Poisson {
		s.random = rand.New(rand.NewPCG(r.cfg.Seed, 0)) //nolint:gosec // the schedule must be reproducible, not secret
	}
	for at := s.next(); at < end && ctx.Err() == nil; at = s.next() {
		if time.Since(r.start) < at {
			if err := sleep.until(at); err != nil {
				return fmt.Errorf("clock: %w", err)
			}
		}
		if at >= r.cfg.Warmup {
			r.count++
		}
		select {
		case r.due <- at:
		default:
			r.unsent.Add(1)
		}
	}
	return nil
}

// connection sends requests over the i-th connection until the run ends.
func (r *run) connection(ctx context.Context, i int) {
	c := &conn{network: r.cfg.Network, addr: r.cfg.Address, timeout: r.cfg.Timeout, in: make([]byte, 0, 4096)}
	defer c.close()
	source, shard := r.cfg.Source(i), r.shards[i%len(r.shards)]

	var request []byte
	for {
		at, idle, ok := r.take(ctx)
		if !ok {
			return
		}
		if r.cfg.Patience > 0 && r.cfg.Rate > 0 && time.Since(r.start)-at > r.cfg.Patience {
			if at >= r.cfg.Warmup {
				r.unsent.Add(1)
			}
			continue
		}

		var kind Kind
		request, kind = source.Next(request[:0])
		sent := time.Since(r.start)
		if r.cfg.Rate == 0 {
			at = sent
		}
		status, body, err := c.do(ctx, request)
		got := time.Since(r.start)
		if err != nil && ctx.Err() != nil {
			return // the interrupt may have caused the error
		}

		fault := "connection"
		if err == nil {
			fault = source.Answered(kind, status, body)
			if fault != "" {
				fault = strconv.Itoa(status) + " " + fault
			}
		}
		if at >= r.cfg.Warmup {
			shard.record(kind, got-at, got-sent, sent-at, idle, fault)
		}
	}
}

// take waits for the next request and returns its due time. idle reports whether the connection was free before the
// request was queued. ok is false when the run is over.
func (r *run) take(ctx context.Context) (at time.Duration, idle, ok bool) {
	if r.cfg.Rate == 0 {
		return 0, false, r.stop.Err() == nil && (r.cfg.Requests == 0 || r.taken.Add(1) <= r.cfg.Requests)
	}
	select {
	case at, ok = <-r.due:
		return at, false, ok && ctx.Err() == nil
	default:
		at, ok = <-r.due
		return at, true, ok && ctx.Err() == nil
	}
}

// intervals collects the statistics once a second, until the done channel is closed.
func (r *run) intervals(done <-chan struct{}) (all []Interval) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	h := histogram(intervalDigits)
	begun := r.start

	for {
		last := false
		select {
		case <-done:
			last = true
		case <-tick.C:
		}

		now := time.Now()
		in := Interval{At: now.Sub(r.start) - r.cfg.Warmup}
		partial := last && now.Sub(begun) < time.Second*9/10 && len(all) > 0
		begun = now
		for _, s := range r.shards {
			ok, bad := s.drain(h)
			in.OK += ok
			in.Failed += bad
		}
		in.P50, in.P99 = quantile(h, 50), quantile(h, 99)
		h.Reset()

		keepIfEmpty := in.At > time.Second/2 && !last
		if !partial && (in.OK+in.Failed > 0 || keepIfEmpty) {
			all = append(all, in)
			if r.cfg.Tick != nil {
				r.cfg.Tick(in)
			}
		}
		if last {
			return all
		}
	}
}

// sum adds up the statistics of all connections, and stores the totals in the result.
func (r *run) sum(out *Result) {
	all := newShard(r.cfg.Kinds)
	for _, s := range r.shards {
		all.late.Merge(s.late)
		for k := range s.kinds {
			from, to := &s.kinds[k], &all.kinds[k]
			to.Sent += from.Sent
			to.OK += from.OK
			to.Latency.Merge(from.Latency)
			to.Service.Merge(from.Service)
			for fault, n := range from.Errors {
				to.Errors[fault] += n
			}
		}
	}
	out.Kinds, out.Late, out.Due, out.Unsent = all.kinds, all.late, r.count, r.unsent.Load()
}

// quantile returns the q-th percentile of a histogram of microseconds.
func quantile(h *hdrhistogram.Histogram, q float64) time.Duration {
	return time.Duration(h.ValueAtQuantile(q)) * time.Microsecond
}

// cpuAt returns a channel that receives this process's CPU time after the delay, or when the context ends.
func cpuAt(ctx context.Context, after time.Duration) <-chan time.Duration {
	out := make(chan time.Duration, 1)
	go func() {
		_ = retry.Sleep(ctx, after) // cancellation also stops the run
		out <- cpuTime()
	}()
	return out
}
