package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"likectl/benchmarks/bench"
	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/access/auth"
	"likectl/pkg/api/metricsclient"
	"likectl/pkg/api/telemetry"
	"likectl/pkg/base/progress"
	"likectl/pkg/client"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
)

// Options holds the options of `likectl bench run`.
type Options struct {
	// Bench configures the run, except for settings read from the server.
	Bench bench.Config
	service.Target
	// Out is the file that the result is stored in, or "".
	Out    string
	Output cli.Output
}

func newRunCmd(run func(context.Context, io.Writer, io.Writer, Options) error) *cobra.Command {
	var f flags
	var o Options
	var expect []string
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Send a workload to a running server and report the results",
		Long: `Send a workload to a running server and report the results.

The load is open-loop: requests are scheduled at --rate whatever the server does, and
latency is measured from the scheduled time. --rate 0 instead sends as fast as the
connections allow.

The result is printed first, also after an interrupt. Then the counts that the run changed
are checked. The exit code is 3 if the run misses an --expect bound, or is INVALID: a count
is wrong, or fewer than 99 % of the scheduled requests succeeded.

With the -c file of a server on Postgres, or LIKECTL_POSTGRES_DSN, the result includes
WAL bytes and flushes.

Test users like test items. Their likes stay in the store, so a run that writes refuses a
store with likes of real users, unless --item-id names the items whose counts may change.
Tokens are signed with the secret in the data folder. Text ids are UUIDs.

--product first stores test items with owners, some private or for followers, and blocks
and follows. Each request then carries its user's token, so raise the server's limits.ip.

Workloads:
` + workload.Describe(),
		Example: `  likectl bench run --workload mixed --users 20000 --items 30000 --preload 60000
  likectl bench run --workload write --rate 5000 --duration 30s
  likectl bench run --rate 2000 --expect 'write.p99<=50ms' --expect 'counts.p99<=20ms'
  likectl bench run --workload hot --rate 0 --connections 256 --out hot.json`,
		Args: cobra.NoArgs,
	}
	f.add(cmd)
	set := cmd.Flags()
	set.Float64Var(&o.Bench.Rate, "rate", 1000, "requests per second; 0: as fast as the connections allow")
	set.StringArrayVar(&expect, "expect", nil, "`BOUND` that the run must meet, such as write.p99<=50ms; repeatable")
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
		o.Bench.Limits, err = parseLimits("expect", expect)
		if err != nil {
			return err
		}
		f.server(&o)
		return run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
	}
	return cmd
}

// Run runs the benchmark and prints its result. An interrupt or a failed check keeps what was measured.
func Run(ctx context.Context, out, errOut io.Writer, o Options) error {
	var printErr error
	display := newDisplay(errOut)
	o.Bench.Phase = display.phase
	o.Bench.Progress = display.progress
	o.Bench.Tick = display.tick
	o.Bench.Measured = func(r *result.Run) {
		display.clear()
		if o.Output != cli.JSON {
			_, printErr = io.WriteString(out, r.Measurements(r.Target.Name()))
		}
	}
	r, err := measure(ctx, o)
	display.clear()
	if err != nil && len(r.Kinds) == 0 {
		return interrupted(err, "without a result")
	}
	keepErr := errors.Join(printErr, storeRuns(o.Out, r), printConclusion(out, o.Output, &r))
	if err != nil || keepErr != nil {
		return errors.Join(interrupted(err, "before the counts were checked"), keepErr)
	}
	return shown(out, o.Output, verdict(&r))
}

// interrupted replaces a cancellation by an error that says when it came. It returns other errors unchanged.
func interrupted(err error, when string) error {
	if !errors.Is(err, context.Canceled) {
		return err
	}
	return cli.WithCode(cli.Interrupted, fmt.Errorf("interrupted %s; the likes already sent remain", when))
}

// storeRuns writes runs to the file that --out names, if any.
func storeRuns(path string, runs ...result.Run) error {
	if path == "" {
		return nil
	}
	if err := result.Write(path, runs...); err != nil {
		return fmt.Errorf("the result is not stored: %w", err)
	}
	return nil
}

func printConclusion(out io.Writer, output cli.Output, r *result.Run) error {
	if output == cli.JSON {
		return json.NewEncoder(out).Encode(r)
	}
	_, err := io.WriteString(out, r.Conclusion())
	return err
}

// shown keeps a bad verdict from appearing twice on a terminal.
func shown(out io.Writer, output cli.Output, verdict error) error {
	if verdict == nil || output == cli.JSON || !progress.IsTerminal(out) {
		return verdict
	}
	return cli.Reported(verdict)
}

// checkOutPath returns an error if the path given with --out is not writable.
func checkOutPath(path string) error {
	if err := result.CheckPath(path); err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	return cli.CheckOutFiles(datadir.Default, path)
}

// verdict returns an error with the exit code [cli.Threshold] if the run is invalid or missed a limit.
func verdict(r *result.Run) error {
	if r.Held() {
		return nil
	}
	reasons := r.Misses()
	for _, reason := range r.Invalid {
		reasons = append(reasons, "the run is invalid: "+reason)
	}
	return cli.WithCode(cli.Threshold, errors.New(strings.Join(reasons, "\n")))
}

func measure(ctx context.Context, o Options) (result.Run, error) {
	c, end, err := connect(ctx, o, 1)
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
func connect(ctx context.Context, o Options, runs int) (c bench.Config, end func(), err error) {
	admin, err := o.Open(ctx, service.Options{})
	if err != nil {
		return c, nil, fmt.Errorf("nothing was sent: %w", explainNoServer(ctx, o.Target, err))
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
	itemType, ok := admin.Types.Type(c.ItemType)
	if !ok {
		return c, nil, cli.Usagef("--item-type %s: the server at %s has no such item type", c.ItemType, o.Admin)
	}
	if err := prepare(ctx, &c, o.Config, admin, tokenTTL(c, runs)); err != nil {
		return c, nil, fmt.Errorf("nothing was sent: %w", err)
	}

	c.Admin = admin
	c.ItemNumber = itemType
	c.Metrics = metricsclient.NewClient(o.Admin)
	build := telemetry.ReadBuild()
	c.Version = build.Version + " " + build.Revision

	closeWAL := func() {}
	if dsn := o.Config.Postgres.DSN.Reveal(); dsn != "" {
		wal, err := postgres.OpenWAL(ctx, dsn)
		if err != nil {
			return c, nil, fmt.Errorf("nothing was sent: %w", err)
		}
		c.Log = wal.Read
		closeWAL = func() { _ = wal.Close(context.WithoutCancel(ctx)) } // read-only, so a close error loses nothing
	}

	return c, func() {
		closeWAL()
		c.Metrics.Close()
		_ = admin.Close(ctx)
	}, nil
}

// tokenTTL returns a token lifetime that is long enough to create the likes of --preload and then complete all
// runs.
func tokenTTL(c bench.Config, runs int) time.Duration {
	return min(auth.MaxTTL, time.Hour+time.Duration(runs)*(c.Warmup+c.Duration)+time.Duration(c.Preload)*time.Millisecond)
}
