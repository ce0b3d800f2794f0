package bench

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"likectl/benchmarks/result"
	"likectl/cmd/internal/cli"
	"likectl/pkg/store/datadir"
	"likectl/tiers"
)

// NewBenchCmd returns the command.
func NewBenchCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure the throughput and latency of a tier or a running server",
		Long: `Measure the throughput and latency of a tier or a running server.

--tier needs no setup. It starts a throwaway service of each tier in turn, searches for the
highest rate of likes that it holds, checks the counts, and prints one table.
The services run on SQLite and in-process substitutes, so they show no tier's speed on real
servers. They ignore all LIKECTL_ variables. The exit code is 3 if a count is wrong.

The commands run and capacity measure a server that you have started.`,
		Example: `  likectl bench --tier 2
  likectl bench --tier 1,2,3,4,5 --report tiers.html
  likectl bench capacity --workload mixed -c likectl.yaml`,
		Args: cobra.NoArgs,
	}
	var o tierOptions
	set := cmd.Flags()
	named := set.StringArray("tier", nil, "`TIERS` to measure, such as 2 or 1,2,3")
	set.DurationVar(&o.duration, "duration", 30*time.Second, "about how long to measure each tier")
	set.StringVar(&o.report, "report", "", "also write a report to this `FILE`: .html, .md, or else text")
	cli.OutputFlag(cmd, &o.output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if set.NFlag() == 0 {
			return cmd.Help()
		}
		o.tiers, err = parseTiers(strings.Join(*named, ","))
		if err != nil {
			return err
		}
		if o.duration < time.Second || o.duration > time.Hour {
			return cli.Usagef("--duration is %v, want 1s to 1h", o.duration)
		}
		if err := result.CheckPath(o.report); err != nil {
			return cli.Usagef("--report: %w", err)
		}
		if err := cli.CheckOutFiles(datadir.Default, o.report); err != nil {
			return err
		}
		return runTiers(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
	}
	cmd.AddCommand(newRunCmd(Run), newCapacityCmd(RunCapacity), newReportCmd(), newCompareCmd(), newPlanCmd())
	return cmd
}

// parseTiers returns the tiers in a list, each once and in order.
func parseTiers(list string) (numbers []int, err error) {
	for text := range strings.SplitSeq(list, ",") {
		tier, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil || tier < 1 || tier > tiers.Built {
			return nil, cli.Usagef("want a subcommand or tiers from 1 to %d, such as `likectl bench --tier 1,2,3`", tiers.Built)
		}
		numbers = append(numbers, tier)
	}
	slices.Sort(numbers)
	return slices.Compact(numbers), nil
}
