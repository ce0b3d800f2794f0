package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"likectl/benchmarks/bench"
	"likectl/benchmarks/load"
	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
	"likectl/cmd/app"
	"likectl/cmd/cli"
	"likectl/migrate/installation"
	"likectl/pkg/auth"
	"likectl/pkg/client"
	"likectl/pkg/progress"
	"likectl/pkg/scrape"
	"likectl/pkg/telemetry"
)

// Options holds the options of `likectl bench run`.
type Options struct {
	// Bench configures the run, except for settings read from the server.
	Bench bench.Config
	app.Target
	Expect []string
	// Out is the file that the result is stored in, or "".
	Out    string
	Output cli.Output
}

func newRunCmd(run func(context.Context, io.Writer, io.Writer, Options) error) *cobra.Command {
	var f flags
	var o Options
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Send a workload to a running server and report the results",
		Long: `Send a workload to a running server and report the results.

The load is open-loop: requests are scheduled at --rate whatever the server does, and
latency is measured from the scheduled time. --rate 0 instead sends as fast as the
connections allow.

At the end every count is compared with its likes. A run is INVALID, with exit code 3,
if counts differ, if fewer than 99 % of the scheduled requests succeeded, or if the
generator itself was the bottleneck. A missed --expect bound also exits with 3.

With the -c file of a server on Postgres, or LIKECTL_POSTGRES_DSN, the result includes
WAL bytes and flushes.

The run adds likes by test users and leaves other users' likes alone. Counts include
the test likes, so do not use a server with production data. Tokens are signed with
the secret in the data folder. Text ids are UUIDs.

--product first stores test items with owners, some private or for followers, and blocks
and follows. Each request then carries its user's token, so raise the server's limits.ip.

Workloads:
` + workload.Describe(),
		Example: `  likectl bench run --product --workload mixed --users 20000 --items 30000 --preload 60000
  likectl bench run --workload write --rate 5000 --duration 30s
  likectl bench run --preload 1000000 --rate 2000 --expect 'write.p99<=50ms' --expect 'counts.p99<=20ms'
  likectl bench run --workload hot --rate 0 --connections 256 --out hot.json`,
		Args: cobra.NoArgs,
	}
	f.add(cmd)
	set := cmd.Flags()
	set.Float64Var(&o.Bench.Rate, "rate", 1000, "requests per second; 0: as fast as the connections allow")
	set.StringArrayVar(&o.Expect, "expect", nil, "`BOUND` that the run must meet, such as write.p99<=50ms; repeatable")
	set.StringVar(&o.Out, "out", "", "store the result in this `FILE` too, for bench report and compare")
	cli.OutputFlag(cmd, &o.Output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		rate := o.Bench.Rate
		if o.Bench, err = f.config(); err != nil {
			return err
		}
		o.Bench.Rate = rate
		if err := errors.Join(o.Bench.Validate(), checkOutPath(o.Out)); err != nil {
			return cli.Usagef("%w", err)
		}
		if err := f.server(&o); err != nil {
			return err
		}
		return run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
	}
	return cmd
}

// Run runs the benchmark and prints its result.
func Run(ctx context.Context, out, errOut io.Writer, o Options) error {
	r, err := measure(ctx, errOut, o)
	switch {
	case errors.Is(err, context.Canceled):
		return cli.WithCode(cli.Interrupted, errors.New("interrupted without a result; the likes already sent remain"))
	case err != nil:
		return err
	}
	if o.Out != "" {
		if err = result.Write(o.Out, r); err != nil {
			err = fmt.Errorf("the run is over, but its result is not stored: %w", err)
		}
	}
	if o.Output == cli.JSON {
		err = errors.Join(err, json.NewEncoder(out).Encode(&r))
	} else {
		err = errors.Join(err, r.Text(out))
	}
	if err != nil {
		return err
	}
	return verdict(&r, o.Expect)
}

// checkOutPath returns an error if the path given with --out is not writable.
func checkOutPath(path string) error {
	if err := result.CheckPath(path); err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	return nil
}

// verdict returns an error with the exit code [cli.Threshold] if the run is invalid or missed an expectation.
func verdict(r *result.Run, expect []string) error {
	var missed []string
	if !r.Valid() {
		missed = append(missed, "the run is invalid: "+strings.Join(r.Invalid, "; "))
	}
	for _, text := range expect {
		e, err := parseExpectation("expect", text)
		if err != nil {
			return err
		}
		if m := e.missed(r); m != "" {
			missed = append(missed, m)
		}
	}
	if len(missed) == 0 {
		return nil
	}
	return cli.WithCode(cli.Threshold, errors.New(strings.Join(missed, "; ")))
}

func measure(ctx context.Context, errOut io.Writer, o Options) (result.Run, error) {
	c, end, err := connect(ctx, errOut, o, 1)
	if err != nil {
		return result.Run{}, err
	}
	defer end()
	return bench.Run(ctx, c)
}

// checkAPI checks that the API responds, so that a run against a stopped server fails early.
func checkAPI(ctx context.Context, url string) error {
	api, err := client.Open(ctx, client.Default(url, nil))
	if err != nil {
		return fmt.Errorf("no request was sent: no API responds at %s, set its address with --url: %w", url, err)
	}
	api.Close()
	return nil
}

// connect returns the run configuration, completed with the server's settings, and a cleanup function. The
// tokens in the configuration stay valid for the given number of runs.
func connect(ctx context.Context, errOut io.Writer, o Options, runs int) (c bench.Config, end func(), err error) {
	admin, err := o.Open(ctx, installation.Options{})
	if err != nil {
		return c, nil, fmt.Errorf("nothing was sent: %w", err)
	}
	defer func() {
		if err != nil {
			_ = admin.Close(ctx) // closing a client cannot lose data
		}
	}()
	c = o.Bench
	if err := checkAPI(ctx, c.URL.String()); err != nil {
		return c, nil, err
	}
	kind, ok := admin.Types.Type(c.ItemType)
	if !ok {
		return c, nil, cli.Usagef("--item-type %s: the server at %s has no such item type", c.ItemType, o.Admin)
	}
	if err := prepare(ctx, errOut, &c, o.Config, admin, tokenTTL(c, runs)); err != nil {
		return c, nil, fmt.Errorf("nothing was sent: %w", err)
	}
	c.Admin, c.ItemNumber, c.Metrics = admin, kind, scrape.NewClient(o.Admin)
	build := telemetry.ReadBuild()
	c.Version = build.Version + " " + build.Revision
	closeLog := func() {}
	if dsn := o.Config.Postgres.DSN.Reveal(); dsn != "" {
		wal, err := app.OpenWAL(ctx, dsn)
		if err != nil {
			return c, nil, fmt.Errorf("nothing was sent: %w", err)
		}
		c.Log = wal.Read
		closeLog = func() { _ = wal.Close(context.WithoutCancel(ctx)) } // read-only, so a close error loses nothing
	}
	p := &phases{out: errOut}
	c.Phase, c.Progress, c.Tick = p.begin, p.at, p.tick
	return c, func() {
		p.stop()
		closeLog()
		c.Metrics.Close()
		_ = admin.Close(ctx)
	}, nil
}

// tokenTTL returns a token lifetime that is long enough to create the likes of --preload and then complete all
// runs.
func tokenTTL(c bench.Config, runs int) time.Duration {
	return min(auth.MaxTTL, time.Hour+time.Duration(runs)*(c.Warmup+c.Duration)+time.Duration(c.Preload)*time.Millisecond)
}

// phases shows a run's progress.
type phases struct {
	out         io.Writer
	bar         *progress.Reporter
	done, total atomic.Int64
}

func (p *phases) begin(name string) {
	p.stop()
	p.done.Store(0)
	p.total.Store(0)
	switch name {
	case "catalog":
		p.bar = p.start("rows")
	case "preload":
		p.bar = p.start("likes")
	case "check":
		p.bar = p.start("counters")
	}
}

func (p *phases) start(unit string) *progress.Reporter {
	return progress.Start(p.out, unit, func() progress.Sample { return progress.Sample{Done: p.done.Load(), Total: p.total.Load()} })
}

func (p *phases) stop() {
	if p.bar != nil {
		p.bar.Stop()
		p.bar = nil
	}
}

func (p *phases) at(done, total int64) {
	p.done.Store(done)
	p.total.Store(total)
}

// tick prints one line per second of the measurement.
func (p *phases) tick(in load.Interval) {
	fmt.Fprintf(p.out, "%4.0fs  %8d ok/s  %6d failed/s  p50 %8.2fms  p99 %8.2fms\n", //nolint:errcheck // progress output is best effort
		in.At.Seconds(), in.OK, in.Failed, in.P50.Seconds()*1000, in.P99.Seconds()*1000)
}
