package bench

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"likectl/benchmarks/capacity"
	"likectl/cmd/internal/cli"
	"likectl/tiers"
)

func printPlanJSON(w io.Writer, p *capacity.Plan) error {
	measured, extrapolated := capacity.Basis()
	return json.NewEncoder(w).Encode(struct {
		*capacity.Plan
		ReferenceTier int                  `json:"reference_tier"`
		References    []capacity.Reference `json:"references"`
		Measured      []string             `json:"measured"`
		Extrapolated  []string             `json:"extrapolated"`
	}{p, capacity.ReferenceTier(p.Load), capacity.References[:], measured, extrapolated})
}

// planText collects the output of `bench plan`.
type planText struct{ strings.Builder }

func (t *planText) say(format string, args ...any) {
	for _, line := range cli.Wrap(fmt.Sprintf(format, args...), cli.Columns) {
		t.WriteString(line + "\n")
	}
}

func (t *planText) list(title string, entries []string) {
	if len(entries) == 0 {
		return
	}
	t.say("\n%s", title)
	for _, entry := range entries {
		t.WriteString("- " + strings.Join(cli.Wrap(entry, cli.Columns-2), "\n  ") + "\n")
	}
}

func (t *planText) table(title, columns string, rows [][]string) {
	t.say("\n%s", title)
	header := strings.Fields(strings.ToUpper(columns))
	t.WriteString(cli.WrapTable(append([][]string{header}, rows...)))
}

// answer says which tier carries the load, on which machines, and how long its jobs take.
func (t *planText) answer(p *capacity.Plan) {
	switch p.Services {
	case 0:
		// The limits of regions and of the busiest item come last, and no number of services avoids them.
		t.say("Tier %d does not carry %s: %s.", p.Tier, describeLoad(p.Load), p.Exceeds[len(p.Exceeds)-1])
		t.say("Dividing the items among several services does not help.")
		return
	case 1:
		t.say("Tier %d carries %s.", p.Tier, describeLoad(p.Load))
	default:
		t.say("Tier %d does not carry %s in one service.", p.Tier, describeLoad(p.Load))
		t.say("One service carries %s likes/s and %s reads/s. Its first limit: %s.",
			short(p.Share*p.Load.Likes), short(p.Share*p.Load.Reads), strings.TrimPrefix(p.FirstLimit, "% of "))
		t.say("%d independent services carry it, if your application divides the items among them.", p.Services)
		p = p.Each
		t.say("Each is sized below, for %s.", describeLoad(p.Load))
	}
	t.warnOfSlowRecovery(p)
	for _, note := range p.Notes[:p.Headlines] {
		t.say("%s", note)
	}
	t.parts(p)
	t.say("\n%s", describeJobs(p))
}

// warnOfSlowRecovery keeps a plan from looking sound if its backups are of little use.
func (t *planText) warnOfSlowRecovery(p *capacity.Plan) {
	const bearable = 24 * time.Hour
	slow := func(job capacity.Job) bool { return job.Name == "recovery" && job.Seconds > bearable.Seconds() }
	if slices.ContainsFunc(p.Jobs, slow) {
		t.say("Warning: a recovery from a backup takes %s. Use synchronous replicas; see docs/scaling.md.", p.Takes("recovery"))
	}
}

func (t *planText) parts(p *capacity.Plan) {
	where := ""
	if p.Tier == tiers.Built {
		where = ", in each region"
	}
	m := p.Machine
	title := fmt.Sprintf("On machines with %s cores, %s of memory and %s of disk at %s IOPS%s:",
		short(m.Cores), size(m.Memory), size(m.Disk), short(m.IOPS), where)
	t.table(title, "part machines cores memory disk disk-reads/s writes/s partitions", partRows(p))
}

// explanation adds everything else. If the load needs several services, the figures are those of one of them.
func (t *planText) explanation(whole *capacity.Plan) {
	p := cmp.Or(whole.Each, whole)
	if whole.Services == 0 {
		t.parts(p)
	}
	t.list("Notes:", p.Notes[p.Headlines:])
	t.list("Why not a lower tier:", whole.Lower)
	t.list("Why not one service:", whole.Exceeds)
	t.table("Jobs:", "job time step", jobRows(p.Jobs))
	t.say("\nOne machine that runs everything, and likectl bench too, has its knee at %s requests/s.", short(p.Knee))
	t.table("Limits that more machines do not raise; the first saturates first:", "used limit", ceilingRows(p.Ceilings))
	t.table("Rules of thumb, which ignore reads and are not measured; * marks the tier above:",
		"tier likes/s stored servers backends", referenceRows(p.Tier))
	t.table("CPU time of a request, in microseconds:", "request "+strings.Join(capacity.Parts, " ")+" basis", costRows(&p.Costs))
	measured, extrapolated := capacity.Basis()
	t.list("Measured:", measured)
	t.list("Extrapolated or assumed:", extrapolated)
}

func describeLoad(l capacity.Load) string {
	rates := fmt.Sprintf("%s likes/s, %s reads/s", short(l.Likes), short(l.Reads))
	if l.Views > 0 {
		rates += fmt.Sprintf(", %s views/s", short(l.Views))
	}
	return fmt.Sprintf("%s and %s likes stored", rates, short(l.Edges))
}

func describeJobs(p *capacity.Plan) string {
	if !slices.ContainsFunc(p.Jobs, func(job capacity.Job) bool { return job.Seconds > 60 }) {
		return "A backup, a recovery and the move to the next tier each take a minute or less."
	}
	if p.Tier < 3 {
		return fmt.Sprintf("A backup takes %s, a recovery %s, and the move to the next tier %s.",
			p.Takes("backup"), p.Takes("recovery"), p.Takes("next tier"))
	}
	next := fmt.Sprint("The move to tier ", p.Tier+1)
	if p.Tier == tiers.Built {
		next = "Adding a region"
	}
	text := fmt.Sprintf("A backup by snapshots takes %s, a recovery %s, and a slot move %s.\n%s takes %s.",
		p.Takes("backup"), p.Takes("recovery"), p.Takes("slot move"), next, p.Takes("next tier"))
	if p.Tier >= 4 {
		text += fmt.Sprintf(" The recount after a failover takes %s.", p.Takes("failover"))
	}
	return text
}

func jobRows(jobs []capacity.Job) (rows [][]string) {
	for _, job := range jobs {
		name := job.Name
		for _, step := range job.Steps {
			rows = append(rows, []string{name, capacity.RoughTime(step.Seconds), step.Name})
			name = ""
		}
	}
	return rows
}

func ceilingRows(ceilings []capacity.Ceiling) [][]string {
	rows := make([][]string, len(ceilings))
	for i, c := range ceilings {
		rows[i] = []string{fmt.Sprintf("%.0f %%", 100*c.Used), strings.TrimPrefix(c.Name, "% of ")}
	}
	return rows
}

func partRows(p *capacity.Plan) [][]string {
	rows := make([][]string, 0, len(p.Parts))
	names := map[string]string{"postgres": "database", "redis": "master", capacity.FilterRedis: "master", "kafka": "partition", "aggregator": "stripe"}
	for _, part := range p.Parts {
		partitions := "-"
		if part.Partitions > 0 {
			partitions = cli.Count(int64(part.Partitions), names[part.Name])
		}
		rows = append(rows, []string{
			part.Name, strconv.Itoa(part.Machines), short(part.Cores), size(part.Memory), size(part.Disk),
			rateOrDash(part.DiskReads), rateOrDash(part.DiskWrites), partitions,
		})
	}
	return rows
}

func rateOrDash(rate float64) string {
	if rate == 0 {
		return "-"
	}
	return short(rate)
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
