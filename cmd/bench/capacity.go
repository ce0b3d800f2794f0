package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"likectl/benchmarks/bench"
	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
	"likectl/cmd/cli"
)

// CapacityOptions holds the options of `likectl bench capacity`. Options.Expect sets the limits.
type CapacityOptions struct {
	Options
	From, To, Precision float64
}

func newCapacityCmd(run func(context.Context, io.Writer, io.Writer, CapacityOptions) error) *cobra.Command {
	var f flags
	var o CapacityOptions
	cmd := &cobra.Command{
		Use:   "capacity",
		Short: "Find the highest rate that meets a latency limit",
		Long: `Find the highest rate at which a running server meets its latency limits: the knee.

The rate grows until two runs miss a limit. A binary search then narrows the knee to
--precision. The last run is at 70 % of the knee, a sensible operating load. A rate also
fails if fewer than 99 % of its requests succeed, or if a count differs from its likes.

Each run lasts --warmup plus --duration and sends the same workload as likectl bench run.`,
		Example: `  likectl bench capacity --workload write
  likectl bench capacity --workload default --limit 'write.p99<=50ms' --limit 'counts.p99<=20ms' --out capacity.json`,
		Args: cobra.NoArgs,
	}
	f.add(cmd)
	set := cmd.Flags()
	set.Float64Var(&o.From, "from", 500, "starting rate, in requests per second")
	set.Float64Var(&o.To, "to", 200_000, "highest rate to try")
	set.Float64Var(&o.Precision, "precision", 0.1, "precision of the result, as a fraction of the knee")
	set.StringArrayVar(&o.Expect, "limit", nil, "latency `BOUND` to meet; default: a P99 of 50ms for writes and 20ms for reads")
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
		if err := f.server(&o.Options); err != nil {
			return err
		}
		return run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
	}
	return cmd
}

// maxRuns is an upper bound on the number of runs in a search. A search needs about ten runs to find a failing
// rate and ten to bisect, plus retries.
const maxRuns = 64

// RunCapacity searches for the highest rate that meets the latency limits, and prints the result.
func RunCapacity(ctx context.Context, out, errOut io.Writer, o CapacityOptions) error {
	limits, err := o.limits()
	if err != nil {
		return err
	}
	c, end, err := connect(ctx, errOut, o.Options, maxRuns)
	if err != nil {
		return err
	}
	defer end()
	c.Tick = nil
	found, err := bench.Find(ctx, c, bench.Search{
		From: o.From, To: o.To, Precision: o.Precision,
		Within: func(r *result.Run) string { return missedLimits(r, limits) },
		Tried: func(r *result.Run, missed string) {
			if missed == "" {
				missed = "kept"
			}
			// Progress output is best effort.
			_, _ = fmt.Fprintf(errOut, "%8.0f/s  achieved %8.0f/s  %s\n", r.Wanted, r.Achieved, missed)
		},
	})
	if o.Out != "" && len(found.Runs) > 0 {
		err = errors.Join(err, result.Write(o.Out, found.Runs...))
	}
	switch {
	case errors.Is(err, context.Canceled):
		return cli.WithCode(cli.Interrupted, errors.New("interrupted before the knee was found; the likes already sent remain"))
	case err != nil:
		return err
	}
	return printCapacity(out, o, found)
}

// limits parses the values of --limit. If there are none, it returns the default latency limit for each kind of
// request in the workload.
func (o *CapacityOptions) limits() ([]expectation, error) {
	texts := o.Expect
	if len(texts) == 0 {
		for k, w := range o.Bench.Mix.Weights {
			if w > 0 && k != int(workload.Item) { // a short step may add no item
				texts = append(texts, defaultLimit(k))
			}
		}
	}
	limits := make([]expectation, len(texts))
	for i, text := range texts {
		var err error
		if limits[i], err = parseExpectation("limit", text); err != nil {
			return nil, err
		}
	}
	return limits, nil
}

// missedLimits describes the limits that a run missed, or returns "" if it met them all. A run is marked invalid if the
// load generator sent requests late (r.Limited). That alone does not count as a miss, because the measured latency
// already includes the delay.
func missedLimits(r *result.Run, limits []expectation) string {
	missed := append([]string{}, r.Invalid...)
	if r.Limited && len(missed) == 1 {
		missed = nil
	}
	for _, e := range limits {
		if m := e.missed(r); m != "" {
			missed = append(missed, m)
		}
	}
	if r.Limited && len(missed) > 0 && len(r.Invalid) == 1 {
		missed = append(missed, r.Invalid...)
	}
	return strings.Join(missed, "; ")
}

func printCapacity(out io.Writer, o CapacityOptions, found bench.Capacity) error {
	var none error
	if found.Knee == 0 {
		none = cli.WithCode(cli.Threshold, fmt.Errorf("the server met its limits at no rate down to %.0f/s: %s", found.Missed, found.Why))
	}
	if o.Output == cli.JSON {
		err := json.NewEncoder(out).Encode(struct {
			Knee   float64      `json:"knee"`
			Missed float64      `json:"missed"`
			Why    string       `json:"why"`
			Runs   []result.Run `json:"runs"`
		}{found.Knee, found.Missed, found.Why, found.Runs})
		return cmp.Or(err, none)
	}
	rows := [][]string{{"WANTED/S", "ACHIEVED/S", "KIND", "P50 MS", "P99 MS", "FAILED"}}
	for i := range found.Runs {
		r := &found.Runs[i]
		for _, k := range r.Kinds {
			rows = append(rows, []string{
				fmt.Sprintf("%.0f", r.Wanted), fmt.Sprintf("%.0f", k.Rate), k.Name, fmt.Sprintf("%.2f", k.Latency.P50), fmt.Sprintf("%.2f", k.Latency.P99),
				fmt.Sprint(k.Failed()),
			})
		}
	}
	if err := cli.PrintTable(out, rows); err != nil {
		return err
	}
	verdict := fmt.Sprintf("the knee is at %.0f/s; at %.0f/s: %s", found.Knee, found.Missed, found.Why)
	switch {
	case none != nil:
		return none
	case found.Missed == 0:
		verdict = fmt.Sprintf("the server sustained %.0f/s, the highest rate to try (--to)", found.Knee)
	}
	_, err := fmt.Fprintln(out, verdict)
	return err
}
