package bench

import (
	"errors"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"likectl/benchmarks/capacity"
	"likectl/benchmarks/result"
	"likectl/cmd/internal/cli"
	"likectl/pkg/config"
	"likectl/tiers"
)

func newPlanCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "plan",
		Short: "Estimate the lowest tier for a load, and its machines",
		Long: `Estimate the lowest tier that carries a load, and its machines, partitions, memory, disk
space and disk operations, and how long a backup, a recovery, a slot move and the move to the
next tier take.
The estimate multiplies the measured CPU time of a request by its rate. --explain says
which figures are measured and which are extrapolated. No server is contacted.

Rates are per second at the peak. A read is one request for a feed of 20 items.
Numbers may end in K, M, B or G (billion), or T.

For the costs on your own hardware, store runs of likectl bench run --rate 0 with --out,
and with --watch NAME=PID for the server and each backend. The names are likectl,
aggregator, postgres, redis, kafka and cassandra. They determine the tier whose costs
the runs replace.`,
		Example: `  likectl bench plan --likes 5K --reads 50K --edges 1B
  likectl bench plan --likes 5K --reads 50K --edges 1B --iops 3K
  likectl bench plan --likes 5K --reads 50K --edges 1B --views 300K --event-retention 1d
  likectl bench plan --likes 500K --reads 10M --edges 500B --regions 3 --cores 32 --explain
  likectl bench plan --likes 5K --reads 50K --edges 1B --from write.json --from reads.json`,
		Args: cobra.NoArgs,
	}
	load := capacity.Load{History: capacity.DefaultHistory}
	machine := capacity.Machine{Cores: 16, Memory: 64e9, Disk: 4e12, IOPS: capacity.DefaultIOPS}
	set := cmd.Flags()
	set.Var((*quantity)(&load.Likes), "likes", "likes per second, up to 100M")
	set.Var((*quantity)(&load.Reads), "reads", "read requests per second")
	set.Var((*quantity)(&load.Views), "views", "viewed items per second, sent 10 in a request")
	retention := cli.Days(config.Default().Events.Retention)
	set.Var(&retention, "event-retention", "events.retention: how long a view's event id is kept")
	set.Var((*quantity)(&load.Edges), "edges", "likes stored")
	set.Var((*quantity)(&load.History), "history", "likes that an average user has stored, 1 to 25K")
	set.Var((*quantity)(&load.Hot), "hot", "likes per second of the busiest item (default: 1 % of --likes)")
	set.IntVar(&load.Regions, "regions", 1, "active regions")
	set.Var((*quantity)(&machine.Cores), "cores", "cores of a machine; if omitted, up to 64 are tried when one service is too small")
	set.Var((*quantity)(&machine.Memory), "memory", "bytes of memory of a machine")
	set.Var((*quantity)(&machine.Disk), "disk", "bytes of disk of a machine")
	set.Var((*quantity)(&machine.IOPS), "iops", "random reads and writes per second that a machine's disk carries")
	set.BoolVar(&load.Sticky, "sticky", false, "the balancer routes each user to one instance")
	tier := set.Int("tier", 0, "size this tier instead of the lowest")
	from := set.StringArray("from", nil, "take the costs from the runs in this `FILE`; repeatable")
	explain := set.Bool("explain", false, "also print settings, limits, costs and assumptions")
	var output cli.Output
	cli.OutputFlag(cmd, &output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if !set.Changed("hot") {
			load.Hot = load.Likes / 100
		}
		load.EventRetention = time.Duration(retention).Seconds()
		switch {
		case load.Likes+load.Reads+load.Views == 0:
			return cli.Usagef("give the load with --likes, --reads and --edges, such as --likes 5K --reads 50K --edges 1B")
		case load.Likes > 100e6:
			return cli.Usagef("want --likes up to 100M")
		case load.History < 1 || load.History > capacity.MaxHistory:
			return cli.Usagef("want --history from 1 to %s, the longest that likectl caches", short(capacity.MaxHistory))
		case retention <= 0:
			return cli.Usagef("want --event-retention above 0, such as 1h or 7d")
		case load.Hot > load.Likes:
			return cli.Usagef("want --hot up to --likes, of which it is a part")
		case load.Regions < 1 || load.Regions > config.MaxRegions:
			return cli.Usagef("--regions is %d, want 1 to %d", load.Regions, config.MaxRegions)
		case machine.Cores < 0.1 || machine.Memory < 1e9 || machine.Disk < 1e9:
			return cli.Usagef("want --cores of 0.1 or more, and --memory and --disk of 1G or more")
		case machine.IOPS < 100:
			return cli.Usagef("want --iops of 100 or more, such as 3K for a common cloud volume")
		case set.Changed("tier") && (*tier < 1 || *tier > tiers.Built):
			return cli.Usagef("--tier is %d, want 1 to %d", *tier, tiers.Built)
		}
		own, err := ownCosts(*from)
		if err != nil {
			return cli.Usagef("--from: %w", err)
		}
		var plan capacity.Plan
		switch {
		case *tier != 0:
			plan = capacity.Size(*tier, load, machine, own)
		case set.Changed("cores"):
			plan = capacity.Lowest(load, machine, own)
		default:
			plan = capacity.Fit(load, machine, own)
		}
		if output == cli.JSON {
			return printPlanJSON(cmd.OutOrStdout(), &plan)
		}
		var text planText
		text.answer(&plan)
		if *explain {
			text.explanation(&plan)
		} else {
			text.say("\nThis is an estimate. --explain adds the settings that it needs, its limits and its assumptions.")
		}
		_, err = io.WriteString(cmd.OutOrStdout(), text.String())
		return err
	}
	return cmd
}

func ownCosts(files []string) (*capacity.Measured, error) {
	if len(files) == 0 {
		return nil, nil
	}
	var all []result.Run
	for _, file := range files {
		runs, err := result.Read(file)
		if err != nil {
			return nil, err
		}
		all = append(all, runs...)
	}
	return capacity.FromRuns(all)
}

// quantity is a flag for a number such as 2.5M.
type quantity float64

func (q *quantity) Type() string   { return "NUMBER" }
func (q *quantity) String() string { return strings.Replace(short(float64(*q)), "B", "G", 1) }

func (q *quantity) Set(text string) error {
	exponents := strings.NewReplacer(" ", "", "GB", "e9", "TB", "e12", "K", "e3", "M", "e6", "B", "e9", "G", "e9", "T", "e12")
	n, err := strconv.ParseFloat(exponents.Replace(strings.ToUpper(text)), 64)
	if err != nil || math.IsNaN(n) || n < 0 || n > 1e15 {
		return errors.New("want a number from 0 to 1000T, such as 500, 20K or 1.5B")
	}
	*q = quantity(n)
	return nil
}

// short formats a number with the suffixes that the flags take.
func short(n float64) string {
	value, prefix := humanize.ComputeSI(n)
	if n < 1 {
		value, prefix = n, ""
	}
	return humanize.Ftoa(math.Round(value*10)/10) + strings.NewReplacer("k", "K", "G", "B").Replace(prefix)
}

func size(bytes float64) string {
	if bytes == 0 {
		return "-"
	}
	return humanize.Bytes(uint64(bytes))
}
