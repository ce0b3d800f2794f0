// Package bench runs a workload against a server: it preloads data, warms up, measures, and then checks the counts
// that it changed.
package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"time"

	"likectl/benchmarks/load"
	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
	"likectl/pkg/api/metricsclient"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
)

// Admin is the part of the admin API that a run uses.
type Admin interface {
	Apply(ctx context.Context, ms []likes.Mutation) []likes.Result
	Barrier(ctx context.Context) error
	Reconcile(ctx context.Context, c reconcile.Config, at func(checked, estimate int64), found func(reconcile.Found) error) (reconcile.Summary, error)
}

// Config holds the settings of one benchmark run.
type Config struct {
	// URL is the API's address. Only plain HTTP is supported, so that TLS is not measured.
	URL   *url.URL
	Admin Admin
	// Metrics reads the server's metrics. If it is nil, the result omits them.
	Metrics *metricsclient.Client
	// Token is a service token. All items of a run have the same type: ItemType is its name, and ItemNumber is the
	// number under which it is stored.
	Token      string
	ItemType   string
	ItemNumber likes.ItemType
	Version    string
	// IDs says whether the server uses integer or text ids, and converts ids to stored keys.
	IDs ids.Codec
	// Product makes the run simulate a real application. Such a run first stores item owners, visibility settings,
	// blocks and follows. Each user's requests then carry that user's token from UserTokens.
	Product    bool
	UserTokens []string
	// loaded is true if an earlier run has already stored the data that Product and Preload ask for.
	loaded bool
	// written records the items that the run writes to.
	written *workload.Written
	// viewsBefore holds the view counts before the run.
	viewsBefore map[int64]int64

	Mix        workload.Mix
	Population workload.Population
	// ItemIDs, if not empty, replaces the test items. It has an id for each item of the Population.
	ItemIDs []string
	// Preload is the number of likes to store before the measurement starts.
	Preload int64

	// Rate is in requests per second. 0 sends as fast as the connections allow.
	Rate             float64
	Poisson          bool
	Connections      int
	Warmup, Duration time.Duration
	Timeout          time.Duration
	Seed             uint64
	// Watch lists the processes whose CPU time is recorded. It maps a display name to a process id.
	Watch map[string]int
	// Log, if not nil, returns the database's WAL bytes and flush count.
	Log func(context.Context) (bytes, flushes int64, err error)
	// Limits are the bounds that the run must meet.
	Limits []result.Limit
	// Unchecked leaves out the comparison of counts with edges.
	Unchecked bool

	// Phase is called at the start of each phase, with "catalog", "preload", "measure" or "check".
	Phase func(name string)
	// Progress is called as data is loaded or checked. Tick is called once a second during the measurement.
	Progress func(done, total int64)
	Tick     func(load.Interval)
	// Measured is called with the result, before the counts are checked.
	Measured func(*result.Run)
}

// minAchieved is the fraction of the target rate that a valid run must reach.
const minAchieved = 0.99

// Validate returns an error that names what is wrong.
func (c *Config) Validate() error {
	switch {
	case c.URL == nil || c.URL.Scheme != "http" || c.URL.Host == "":
		return errors.New("the URL must be http://HOST:PORT")
	case c.Population.Users < 1 || c.Population.Items < 1:
		return fmt.Errorf("%d users and %d items, want 1 or more", c.Population.Users, c.Population.Items)
	case c.Product && c.Population.Users > maxSignedIn:
		return fmt.Errorf("%d users, want at most %d in the product set-up, where each has a token", c.Population.Users, maxSignedIn)
	case c.Product && len(c.ItemIDs) > 0:
		return errors.New("--item-id excludes --product and the workload mixed, which replace the items' owners")
	case c.Preload < 0:
		return fmt.Errorf("a preload of %d edges, want 0 or more", c.Preload)
	case c.Preload > c.Population.Users*c.Population.Items:
		return fmt.Errorf("a preload of %d edges: %d users and %d items have no more than %d",
			c.Preload, c.Population.Users, c.Population.Items, c.Population.Users*c.Population.Items)
	}
	l := c.Load()
	return l.Validate()
}

// Load returns the load generator's configuration.
func (c *Config) Load() load.Config {
	address := c.URL.Host
	if c.URL.Port() == "" {
		address = net.JoinHostPort(c.URL.Hostname(), "80")
	}
	target := workload.Target{Host: c.URL.Host, Token: c.Token, ItemType: c.ItemType, Naming: c.Naming(), UserTokens: c.UserTokens, Written: c.written}
	target.Nonce = rand.Uint64()                                              //nolint:gosec // it must only differ between runs
	target.Arrivals = &workload.Arrivals{After: time.Now().UnixMilli() * 100} // so that no run adds the items of an earlier one
	return load.Config{
		Network: "tcp", Address: address, Connections: c.Connections, Rate: c.Rate, Poisson: c.Poisson, Burst: c.Mix.Burst,
		Warmup: c.Warmup, Duration: c.Duration, Timeout: c.Timeout, Seed: c.Seed, Kinds: workload.Kinds, Tick: c.Tick,
		Source: func(i int) load.Source { return workload.NewSource(target, c.Mix, c.Population, c.Seed, i) },
	}
}

// Run runs one benchmark. With an error it returns what was measured until then, which is nothing if the result has no
// [result.Run.Kinds].
func Run(ctx context.Context, c Config) (r result.Run, err error) {
	if err := c.Validate(); err != nil {
		return r, err
	}

	r = result.Run{
		Started: time.Now().UTC(), Machine: result.ThisMachine(), Target: result.Target{URL: c.URL.Redacted(), Version: c.Version},
		Format: result.Format, Wanted: c.Rate, Invalid: []string{},
		Workload: result.Workload{
			Name: c.Mix.Name, Seed: c.Seed, Users: c.Population.Users, Items: c.Population.Items, Preloaded: c.Preload,
			Connections: c.Connections, Poisson: c.Poisson, Warmup: c.Warmup.Seconds(), Duration: c.Duration.Seconds(),
		},
	}
	if c.Product {
		r.Workload.Name += " (product)"
	}

	c.written = workload.NewWritten()
	if c.Product && !c.loaded {
		c.phase("catalog")
		if err := c.loadCatalog(ctx); err != nil {
			return r, err
		}
	}
	if c.Preload > 0 && !c.loaded {
		c.phase("preload")
		if err := c.preload(ctx); err != nil {
			return r, fmt.Errorf("preload: %w", err)
		}
	}
	if c.Mix.HasViews() && !c.Unchecked {
		if err := c.readViewsBefore(ctx); err != nil {
			return r, fmt.Errorf("no view was sent: %w", err)
		}
	}

	c.phase("measure")
	err = c.measure(ctx, &r)
	if c.Measured != nil && (err == nil || len(r.Kinds) > 0) {
		c.Measured(&r)
	}
	if err != nil {
		return r, err
	}

	if !c.Unchecked {
		c.phase("check")
		if err := c.check(ctx, &r); err != nil {
			return r, fmt.Errorf("the counts were not checked: %w", err)
		}
	}
	return r, nil
}

func (c *Config) phase(name string) {
	if c.Phase != nil {
		c.Phase(name)
	}
}

func (c *Config) progress(done, total int64) {
	if c.Progress != nil {
		c.Progress(done, total)
	}
}

// measure generates the load and records the results. If it is interrupted, it records those so far.
func (c *Config) measure(ctx context.Context, r *result.Run) error {
	l := c.Load()
	watch := newWatch(c.Watch)
	wal := newLogWatch(ctx, c.Log)
	before := c.readMetrics(ctx, c.Warmup)
	watch.start(ctx, c.Warmup)
	wal.start(c.Warmup)

	callerTick := l.Tick
	l.Tick = func(in load.Interval) {
		log, flushes := wal.step()
		r.Series = append(r.Series, result.Point{
			At: in.At.Seconds(), OK: in.OK, Failed: in.Failed, P50: ms(in.P50), P99: ms(in.P99), CPU: watch.step(), Log: log, Flushes: flushes,
		})
		if callerTick != nil {
			callerTick(in)
		}
	}

	got, err := load.Run(ctx, l)
	r.Interrupted = errors.Is(err, context.Canceled) && got.Took > 0
	if err != nil && !r.Interrupted {
		return fmt.Errorf("load: %w", err)
	}

	r.Seconds = got.Took.Seconds()
	ok, sent, err := addKinds(r, got)
	if err != nil {
		return err
	}
	r.Achieved = float64(ok) / r.Seconds
	if r.Late, err = result.NewLatency(got.Late); err != nil {
		return err
	}

	r.Processes = append(watch.stop(ok), result.Process{Name: "bench", CPU: got.CPU.Seconds(), PerRequest: perRequest(got.CPU, ok)})
	r.Busy = watch.busy()
	c.readServer(context.WithoutCancel(ctx), r, <-before)
	r.Server.Log, r.Server.Flushes = wal.stop()

	judge(r, got, sent, ok)
	r.Judge(c.Limits)
	if r.Interrupted {
		return ctx.Err()
	}
	return nil
}

// addKinds adds each kind of request that was sent to r. It returns how many requests succeeded, and how many were sent.
func addKinds(r *result.Run, got load.Result) (ok, sent int64, err error) {
	for k, stats := range got.Kinds {
		ok += stats.OK
		sent += stats.Sent
		if stats.Sent == 0 {
			continue
		}

		kind := result.Kind{
			Name: workload.KindName(load.Kind(k)), Sent: stats.Sent, OK: stats.OK, Errors: stats.Errors, Rate: float64(stats.OK) / r.Seconds, //nolint:gosec // the number of kinds fits in a uint8
		}
		var latencyErr, serviceErr error
		kind.Latency, latencyErr = result.NewLatency(stats.Latency)
		kind.Service, serviceErr = result.NewLatency(stats.Service)
		if err := errors.Join(latencyErr, serviceErr); err != nil {
			return 0, 0, err
		}
		r.Kinds = append(r.Kinds, kind)
	}
	return ok, sent, nil
}

// judge finds the reasons why a run is invalid whatever its limits are.
func judge(r *result.Run, got load.Result, sent, ok int64) {
	add := func(format string, args ...any) { r.Invalid = append(r.Invalid, fmt.Sprintf(format, args...)) }
	if r.Interrupted {
		add("interrupted after %.1f of %g s", r.Seconds, r.Workload.Duration)
		return
	}
	if sent == 0 {
		add("nothing was sent")
		return
	}
	if got.Unsent > 0 {
		add("%d requests were due and never sent: the backlog was full", got.Unsent)
	}
	for k, s := range got.Kinds { // check each kind of request separately, so that failures of a rare kind are noticed
		failed := s.Sent - s.OK
		tooMany := failed > 1 && float64(failed) > (1-minAchieved)*float64(s.Sent)
		if s.Sent > 0 && (s.OK == 0 || tooMany) {
			add("%d of %d requests of the kind %s failed", failed, s.Sent, workload.KindName(load.Kind(k))) //nolint:gosec // the number of kinds fits in a uint8
		}
	}
	if r.Wanted > 0 && float64(ok) < minAchieved*float64(got.Due) {
		add("%d of %d scheduled requests succeeded, less than %.0f %%", ok, got.Due, 100*minAchieved)
	}
	if r.Wanted > 0 && r.Seconds > 1.05*r.Workload.Duration+0.1 {
		add("the server is slower than the wanted rate: %g s of requests took %.1f s", r.Workload.Duration, r.Seconds)
	}
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func perRequest(cpu time.Duration, n int64) float64 {
	if n == 0 {
		return 0
	}
	return float64(cpu) / float64(time.Microsecond) / float64(n)
}
