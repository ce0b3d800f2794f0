package capacity

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "rewrite the plans in docs/bench.md and README.md")

var large = Machine{Cores: 64, Memory: 256e9, Disk: 4e12, IOPS: DefaultIOPS}

// designLoad returns a load with the feeds and the stored likes of the system design.
func designLoad(likes float64, regions int) Load {
	return Load{Likes: likes, Reads: 2.5e6, Hot: likes / 100, Edges: 5e11, History: DefaultHistory, Regions: regions}
}

// table is a Markdown table with a column for each plan.
type table struct {
	plans []*Plan
	text  string
}

func newTable(header ...string) *table {
	return &table{text: "| " + strings.Join(header, " | ") + " |\n" + strings.Repeat("|---", len(header)) + "|\n"}
}

func (t *table) add(l Load, m Machine) {
	p := Lowest(l, m, nil)
	t.plans = append(t.plans, &p)
}

// row adds a row. If a load needs several services, cell gets the plan of each.
func (t *table) row(name string, cell func(*Plan) any) {
	t.text += "| " + name
	for _, p := range t.plans {
		t.text += fmt.Sprint(" | ", cell(cmp.Or(p.Each, p)))
	}
	t.text += " |\n"
}

func (t *table) machines(name, part string) {
	t.row(name, func(p *Plan) any { return p.of(part).Machines })
}

func (t *table) diskOperations() {
	t.row("Disk operations a second", func(p *Plan) any {
		db, edges := p.of(postgres), p.of(cassandra)
		rough, _ := strconv.ParseFloat(fmt.Sprintf("%.2g", db.diskOperations()+edges.diskOperations()), 64)
		return inWords(rough)
	})
}

func (t *table) jobs() {
	for _, job := range []string{"Backup", "Recovery", "Failover", "Slot move", "Next tier"} {
		t.row(job, func(p *Plan) any { return p.Takes(strings.ToLower(job)) })
	}
}

func commonPlans() string {
	t := newTable("Load", "A small site", "A large site", "A large app", "A social network")
	for _, l := range [][3]float64{{50, 500, 1e6}, {1000, 10_000, 1e8}, {5000, 50_000, 1e9}, {50_000, 250_000, 5e10}} {
		t.add(Load{Likes: l[0], Reads: l[1], Hot: l[0] / 100, Edges: l[2], History: DefaultHistory, Regions: 1}, machine)
	}
	t.row("Likes and feeds a second", func(p *Plan) any { return inWords(p.Load.Likes) + " and " + inWords(p.Load.Reads) })
	t.row("Likes stored", func(p *Plan) any { return inWords(p.Load.Edges) })
	t.row("Tier", func(p *Plan) any { return fmt.Sprintf("**%d**", p.Tier) })
	t.row("Machines", func(p *Plan) any {
		switch notes := strings.Join(p.Notes, " "); {
		case strings.Contains(notes, "SQLite is enough"):
			return "1, with SQLite"
		case strings.Contains(notes, "One machine can"):
			return 1
		}
		sum := 0
		for _, part := range p.Parts {
			sum += part.Machines
		}
		return sum
	})
	t.diskOperations()
	t.jobs()
	return t.text
}

func largePlans() string {
	t := newTable("Likes a second", "500,000", "10 million", "8 million in 3 regions", "100 million in 3 regions, 10 trillion stored")
	t.add(designLoad(5e5, 1), large)
	t.add(designLoad(1e7, 1), large)
	t.add(designLoad(8e6, 3), large)
	huge := designLoad(1e8, 3)
	huge.Edges = 1e13
	t.add(huge, large)
	t.row("Services", func(p *Plan) any {
		if p.otherServices == 0 {
			return fmt.Sprintf("**one**, of tier %d", p.Tier)
		}
		return fmt.Sprintf("[**%d**](#several-services) of tier %d, each as below", 1+p.otherServices, p.Tier)
	})
	t.row("Nearest limit", func(p *Plan) any { return fmt.Sprintf("%s, %.0f %% used", nearestLimit(p), 100*p.Ceilings[0].Used) })
	t.machines("API instances", api)
	t.machines("Aggregators", aggregator)
	t.machines("Postgres databases", postgres)
	t.machines("Kafka brokers", kafka)
	t.machines("Cassandra nodes", cassandra)
	t.machines("MirrorMaker machines", mirrorMaker)
	t.row("Redis masters", func(p *Plan) any { return masters(p.of(redis)) })
	t.row("Masters of a [Redis for the filters](../../docs/scaling.md#bloom-filters)", func(p *Plan) any { return masters(p.of(FilterRedis)) })
	t.diskOperations()
	t.jobs()
	return t.text
}

func limitsOfOneService() string {
	t := newTable("One service", "Tier 4", "Tier 5, in 3 regions")
	t.plans = []*Plan{{Tier: 4, Load: Load{Regions: 1}}, {Tier: 5, Load: Load{Regions: 3}}}
	t.row("Likes a second", func(p *Plan) any { return "**" + inWords(mostLikes(p, false).Load.Likes) + "**" })
	t.row("First limit", func(p *Plan) any { return nearestLimit(mostLikes(p, false)) })
	t.row("With `--sticky`", func(p *Plan) any { return inWords(mostLikes(p, true).Load.Likes) })
	return t.text
}

// mostLikes returns the plan with the most likes that one service of a tier carries.
func mostLikes(of *Plan, sticky bool) *Plan {
	const step = 100_000
	with := func(steps int) *Plan {
		l := designLoad(float64(steps*step), of.Load.Regions)
		l.Sticky = sticky
		p := Size(of.Tier, l, large, nil)
		return &p
	}
	tooMany := sort.Search(1000, func(steps int) bool { return with(steps).Services != 1 })
	return with(tooMany - 1)
}

func nearestLimit(p *Plan) string { return strings.TrimPrefix(p.Ceilings[0].Name, "% of ") }

func masters(cluster Part) string {
	if cluster.Machines == 0 {
		return "0"
	}
	return fmt.Sprintf("%d on %d machines", cluster.Partitions, cluster.Machines)
}

func inWords(n float64) string {
	switch {
	case n >= 1e9:
		return fmt.Sprint(n/1e9, " billion")
	case n >= 1e6:
		return fmt.Sprint(n/1e6, " million")
	case n >= 1000:
		return fmt.Sprintf("%d,%03d", int(n)/1000, int(n)%1000)
	default:
		return fmt.Sprint(n)
	}
}

func TestTheManualHasTheCurrentPlans(t *testing.T) {
	requireTables(t, "../../docs/bench.md", commonPlans())
	requireTables(t, "README.md", largePlans(), limitsOfOneService())
}

func requireTables(t *testing.T, path string, tables ...string) {
	t.Helper()
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	for _, want := range tables {
		title := strings.Split(want, "|")[1]
		found := regexp.MustCompile(`\n\|` + title + `\|.*\n\|---.*\n(\|.*\n)*`)
		if *update {
			page = found.ReplaceAllLiteral(page, []byte("\n"+want))
			require.NoError(t, os.WriteFile(path, page, 0o600))
		}
		require.Equal(t, "\n"+want, string(found.Find(page)), "run go test ./benchmarks/capacity -update")
	}
}
