package bench

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"likectl/benchmarks/capacity"
	"likectl/benchmarks/result"
	"likectl/cmd/cli"
	"likectl/pkg/config"
	"likectl/tiers"
)

func newPlanCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "plan",
		Short: "Estimate the lowest tier for a load, and its machines",
		Long: `Estimate the lowest tier that carries a load, and its machines, partitions, memory and
disk. The estimate multiplies the measured CPU time of a request by its rate. The output
says which figures are measured and which are extrapolated. No server is contacted.

Rates are per second at the peak. A read is one request for a feed of 20 items.
Numbers may end in K, M, B or G (billion), or T.

For the costs on your own hardware, store runs of likectl bench run --rate 0 with --out,
and with --watch NAME=PID for the server and each backend. The names are likectl,
aggregator, postgres, redis, kafka and cassandra. They determine the tier whose costs
the runs replace.`,
		Example: `  likectl bench plan --likes 5K --reads 50K --edges 1B
  likectl bench plan --likes 500K --reads 10M --edges 500B --regions 3 --cores 32
  likectl bench plan --likes 5K --reads 50K --edges 1B --from write.json --from reads.json`,
		Args: cobra.NoArgs,
	}
	var load capacity.Load
	machine := capacity.Machine{Cores: 16, Memory: 64e9, Disk: 4e12}
	set := cmd.Flags()
	set.Var((*quantity)(&load.Likes), "likes", "likes per second, up to 100M")
	set.Var((*quantity)(&load.Reads), "reads", "read requests per second")
	set.Var((*quantity)(&load.Edges), "edges", "likes stored")
	set.Var((*quantity)(&load.Hot), "hot", "likes per second of the busiest item (default: 1 % of --likes)")
	set.IntVar(&load.Regions, "regions", 1, "active regions")
	set.Var((*quantity)(&machine.Cores), "cores", "cores of a machine; if omitted, up to 64 are tried when no tier fits")
	set.Var((*quantity)(&machine.Memory), "memory", "bytes of memory of a machine")
	set.Var((*quantity)(&machine.Disk), "disk", "bytes of disk of a machine")
	set.BoolVar(&load.Sticky, "sticky", false, "the balancer routes each user to one instance")
	tier := set.Int("tier", 0, "size this tier instead of the lowest")
	from := set.StringArray("from", nil, "take the costs from the runs in this `FILE`; repeatable")
	var output cli.Output
	cli.OutputFlag(cmd, &output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if !set.Changed("hot") {
			load.Hot = load.Likes / 100
		}
		switch {
		case load.Likes+load.Reads == 0:
			return cli.Usagef("give the load with --likes, --reads and --edges, such as --likes 5K --reads 50K --edges 1B")
		case load.Likes > 100e6:
			return cli.Usagef("want --likes up to 100M")
		case load.Hot > load.Likes:
			return cli.Usagef("want --hot up to --likes, of which it is a part")
		case load.Regions < 1 || load.Regions > config.MaxRegions:
			return cli.Usagef("--regions is %d, want 1 to %d", load.Regions, config.MaxRegions)
		case machine.Cores < 0.1 || machine.Memory < 1e9 || machine.Disk < 1e9:
			return cli.Usagef("want --cores of 0.1 or more, and --memory and --disk of 1G or more")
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
		return printPlan(cmd.OutOrStdout(), output, &plan)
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

func printPlan(w io.Writer, output cli.Output, p *capacity.Plan) error {
	measured, extrapolated := capacity.Basis()
	if output == cli.JSON {
		return json.NewEncoder(w).Encode(struct {
			*capacity.Plan
			ReferenceTier int                  `json:"reference_tier"`
			References    []capacity.Reference `json:"references"`
			Measured      []string             `json:"measured"`
			Extrapolated  []string             `json:"extrapolated"`
		}{p, capacity.ReferenceTier(p.Load), capacity.References[:], measured, extrapolated})
	}
	var b strings.Builder
	section := func(title, columns string, rows [][]string) {
		fmt.Fprintf(&b, "\n%s\n", title)
		// Writing to memory cannot fail.
		_ = cli.PrintTable(&b, append([][]string{strings.Fields(strings.ToUpper(columns))}, rows...))
	}
	b.WriteString(planVerdict(p))
	where := ""
	if p.Tier == tiers.Built {
		where = ", in each region"
	}
	section(fmt.Sprintf("On machines with %s cores, %s of memory and %s of disk%s:", short(p.Machine.Cores), size(p.Machine.Memory), size(p.Machine.Disk), where),
		"part machines cores memory disk partitions", partRows(p))
	fmt.Fprintf(&b, "\nOne such machine that runs everything, and likectl bench too, has its knee at %s requests/s.\n", short(p.Knee))
	ceilings := make([][]string, len(p.Ceilings))
	for i, c := range p.Ceilings {
		ceilings[i] = []string{fmt.Sprintf("%.0f %%", 100*c.Used), strings.TrimPrefix(c.Name, "% of ")}
	}
	section("Limits that more machines do not raise; the first saturates first:", "used limit", ceilings)
	section("Rules of thumb, which ignore reads and are not measured; * marks the tier above:", "tier likes/s stored servers backends", referenceRows(p.Tier))
	section("CPU time of a request, in microseconds:", "request "+strings.Join(capacity.Parts, " ")+" basis", costRows(&p.Costs))
	fmt.Fprintf(&b, "\nMeasured:\n  %s\nExtrapolated or assumed:\n  %s\n", strings.Join(measured, "\n  "), strings.Join(extrapolated, "\n  "))
	_, err := io.WriteString(w, b.String())
	return err
}

func planVerdict(p *capacity.Plan) string {
	load := fmt.Sprintf("%s likes/s, %s reads/s and %s likes stored", short(p.Load.Likes), short(p.Load.Reads), short(p.Load.Edges))
	text := fmt.Sprintf("Tier %d carries %s.\n", p.Tier, load)
	if len(p.Exceeds) > 0 {
		text = fmt.Sprintf("Tier %d does not carry %s: %s.\n", p.Tier, load, strings.Join(p.Exceeds, "; "))
	}
	if p.Services > 1 {
		text += fmt.Sprintf("%d independent services do, each with a share of the items. The figures below are for all of it in one.\n", p.Services)
		text += fmt.Sprintf("One service carries %s likes/s and %s reads/s. Its first limit: %s.\n",
			short(p.Share*p.Load.Likes), short(p.Share*p.Load.Reads), strings.TrimPrefix(p.FirstLimit, "% of "))
	}
	for _, why := range p.Lower {
		text += "  not " + why + "\n"
	}
	for _, note := range p.Notes {
		text += note + "\n"
	}
	return text
}

func partRows(p *capacity.Plan) [][]string {
	rows := make([][]string, 0, len(p.Parts))
	names := map[string]string{"postgres": "database", "redis": "master", "kafka": "partition", "aggregator": "stripe"}
	for _, part := range p.Parts {
		partitions := "-"
		if part.Partitions > 0 {
			partitions = cli.Count(int64(part.Partitions), names[part.Name])
		}
		rows = append(rows, []string{part.Name, strconv.Itoa(part.Machines), short(part.Cores), size(part.Memory), size(part.Disk), partitions})
	}
	return rows
}

func referenceRows(tier int) [][]string {
	rows := make([][]string, 0, len(capacity.References))
	for _, r := range capacity.References {
		rows = append(rows, []string{strconv.Itoa(r.Tier), short(r.Likes), short(r.Edges), r.Servers, r.Backends})
	}
	rows[tier-1][0] += " *"
	return rows
}

func costRows(costs *capacity.Costs) [][]string {
	rows := make([][]string, len(costs))
	for i, c := range costs {
		rows[i] = append(rows[i], c.Kind)
		for _, part := range capacity.Parts {
			rows[i] = append(rows[i], strconv.FormatFloat(c.CPU[part], 'f', 0, 64))
		}
		rows[i] = append(rows[i], c.Basis)
	}
	return rows
}

// quantity is a flag for a number such as 2.5M.
type quantity float64

func (q *quantity) Type() string   { return "NUMBER" }
func (q *quantity) String() string { return scaled(float64(*q), "", "K", "M", "G", "T") }

func (q *quantity) Set(text string) error {
	exponents := strings.NewReplacer(" ", "", "GB", "e9", "TB", "e12", "K", "e3", "M", "e6", "B", "e9", "G", "e9", "T", "e12")
	n, err := strconv.ParseFloat(exponents.Replace(strings.ToUpper(text)), 64)
	if err != nil || math.IsNaN(n) || n < 0 || n > 1e15 {
		return errors.New("want a number from 0 to 1000T, such as 500, 20K or 1.5B")
	}
	*q = quantity(n)
	return nil
}

func short(n float64) string { return scaled(n, "", "K", "M", "B", "T") }

func size(bytes float64) string {
	if bytes == 0 {
		return "-"
	}
	return scaled(bytes, " B", " kB", " MB", " GB", " TB", " PB")
}

// scaled formats n with the largest unit that fits. Each unit is 1000 times the previous one.
func scaled(n float64, units ...string) string {
	for n >= 999.95 && len(units) > 1 {
		n, units = n/1000, units[1:]
	}
	return strings.TrimSuffix(strconv.FormatFloat(n, 'f', 1, 64), ".0") + units[0]
}
