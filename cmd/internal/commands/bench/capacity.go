package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"likectl/benchmarks/bench"
	"likectl/benchmarks/load"
	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
	"likectl/cmd/internal/cli"
)

// CapacityOptions holds the options of `likectl bench capacity`.
type CapacityOptions struct {
	Options
	From, To, Precision float64
}

func newCapacityCmd(run func(context.Context, io.Writer, io.Writer, CapacityOptions) error) *cobra.Command {
	var f flags
	var o CapacityOptions
	var limits []string
	cmd := &cobra.Command{
		Use:   "capacity",
		Short: "Find the highest rate that meets a latency limit",
		Long: `Find the highest rate at which a running server meets its latency limits (the knee),
and what gives way above it.

The rate grows until two runs miss a limit. A binary search then narrows the knee to
--precision. The last run is at 70 % of the knee, a sensible operating load. A rate also
fails if fewer than 99 % of its requests succeed, or if a count differs from its likes.

Each run lasts --warmup plus --duration and sends the same workload as likectl bench run.`,
		Example: `  likectl bench capacity --workload write
  likectl bench capacity --workload mixed --out tier1.json
  likectl bench capacity --limit 'write.p99<=100ms' --limit 'counts.p99<=10ms'`,
		Args: cobra.NoArgs,
	}
	f.add(cmd)
	set := cmd.Flags()
	set.Float64Var(&o.From, "from", 500, "starting rate, in requests per second")
	set.Float64Var(&o.To, "to", 200_000, "highest rate to try")
	set.Float64Var(&o.Precision, "precision", 0.1, "precision of the result, as a fraction of the knee")
	set.StringArrayVar(&limits, "limit", nil, "`BOUND` to meet (default: a P99 of 50ms for writes, 20ms for reads)")
	set.StringVar(&o.Out, "out", "", "store all runs in this `FILE`, for bench report")
	cli.OutputFlag(cmd, &o.Output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if o.Bench, err = f.config(); err != nil {
			return err
		}
		if o.From <= 0 || o.To < o.From || o.Precision <= 0 || o.Precision >= 1 {
			return cli.Usagef("--from, --to and --precision: want a first rate above 0, a last one not below it, and a precision between 0 and 1")
		}
		if err := checkOutPath(o.Out); err != nil {
			return cli.Usagef("%w", err)
		}
		o.Bench.Limits, err = searchLimits(limits, o.Bench.Mix)
		if err != nil {
			return err
		}
		f.server(&o.Options)
		return run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
	}
	return cmd
}

// maxRuns is an upper bound on the number of runs in a search. A search needs about ten runs to find a failing
// rate and ten to bisect, plus retries.
const maxRuns = 64

// RunCapacity searches for the highest rate that meets the latency limits, and prints the result. An interrupt keeps
// the runs that are complete.
func RunCapacity(ctx context.Context, out, errOut io.Writer, o CapacityOptions) error {
	c, end, err := connect(ctx, o.Options, maxRuns)
	if err != nil {
		return err
	}
	defer end()
	display := newDisplay(errOut)
	c.Phase = display.phase
	c.Progress = display.progress
	found, err := bench.Find(ctx, c, bench.Search{From: o.From, To: o.To, Precision: o.Precision, Tried: display.tried})
	display.clear()
	if len(found.Runs) == 0 {
		return interrupted(err, "without a result")
	}
	keepErr := storeRuns(o.Out, found.Runs...)
	cancelled := errors.Is(err, context.Canceled)
	if err == nil || cancelled {
		keepErr = errors.Join(keepErr, printCapacity(out, o.Output, found, cancelled))
	}
	switch {
	case err != nil || keepErr != nil:
		return errors.Join(interrupted(err, "before the search was complete"), keepErr)
	case found.Knee == 0:
		none := fmt.Errorf("the server met its limits at no rate down to %s/s:\n%s", result.Rate(found.Missed), found.Why)
		return shown(out, o.Output, cli.WithCode(cli.Threshold, none))
	default:
		return nil
	}
}

// searchLimits parses the values of --limit. If there are none, it returns the default limits for the workload.
func searchLimits(texts []string, mix workload.Mix) ([]result.Limit, error) {
	if len(texts) == 0 {
		return result.DefaultLimits(func(k load.Kind) bool { return mix.Weights[k] > 0 }), nil
	}
	limits, err := parseLimits("limit", texts)
	for _, l := range limits {
		if mix.Weights[slices.Index(workload.KindNames(), l.Kind)] == 0 {
			return nil, cli.Usagef("--limit %s: the workload %s sends no requests of the kind %s", l.Text, mix.Name, l.Kind)
		}
	}
	return limits, err
}

func printCapacity(out io.Writer, output cli.Output, found bench.Capacity, cancelled bool) error {
	if output != cli.JSON {
		_, err := io.WriteString(out, result.Search{Runs: found.Runs}.Text(found.Runs[0].Target.Name()))
		return err
	}
	return json.NewEncoder(out).Encode(struct {
		Knee        float64      `json:"knee"`
		Missed      float64      `json:"missed"`
		Why         string       `json:"why"`
		Interrupted bool         `json:"interrupted,omitempty"`
		Runs        []result.Run `json:"runs"`
	}{found.Knee, found.Missed, found.Why, cancelled, found.Runs})
}
