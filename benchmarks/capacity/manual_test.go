package capacity

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "rewrite the plans in docs/capacity.md")

// largePlans returns the manual's table.
func largePlans() string {
	large := Machine{Cores: 64, Memory: 256e9, Disk: 4e12}
	plans := []Plan{
		Lowest(Load{Likes: 5e5, Reads: 2.5e6, Hot: 5e3, Edges: 5e11, Regions: 1}, large, nil),
		Lowest(Load{Likes: 1e7, Reads: 2.5e6, Hot: 1e5, Edges: 5e11, Regions: 1}, large, nil),
		Lowest(Load{Likes: 1e8, Reads: 2.5e6, Hot: 1e6, Edges: 1e13, Regions: 3}, large, nil),
	}
	text := "| Likes a second | 500,000 | 10 million | 100 million in 3 regions; machines of one |\n|---|---|---|---|\n"
	row := func(name string, cell func(Plan) any) {
		text += fmt.Sprintf("| %s | %v | %v | %v |\n", name, cell(plans[0]), cell(plans[1]), cell(plans[2]))
	}
	carried := func(p Plan) any {
		if p.Share == 1 {
			return "**all of it**"
		}
		return fmt.Sprintf("**%.1f million**", p.Share*p.Load.Likes/1e6)
	}
	row("One service carries", carried)
	row("With `--sticky`", func(p Plan) any { p.Load.Sticky = true; return carried(Lowest(p.Load, large, nil)) })
	row("First limit", func(p Plan) any {
		if p.Share == 1 {
			return fmt.Sprintf("%s, %.0f %% used", strings.TrimPrefix(p.Ceilings[0].Name, "% of "), 100*p.Ceilings[0].Used)
		}
		return strings.TrimPrefix(p.FirstLimit, "% of ")
	})
	row("Tier", func(p Plan) any { return p.Tier })
	for _, part := range [][2]string{
		{"API instances", api},
		{"Aggregators", aggregator},
		{"Postgres databases", postgres},
		{"Kafka brokers", kafka},
		{"Cassandra nodes", cassandra},
		{"MirrorMaker machines", mirrorMaker},
	} {
		row(part[0], func(p Plan) any { return p.of(part[1]).Machines })
	}
	row("Redis masters", func(p Plan) any {
		return fmt.Sprintf("%d on %d machines", p.of(redis).Partitions, p.of(redis).Machines)
	})
	row("The design's rule of thumb, which counts no reads", func(p Plan) any { r := References[p.Tier-1]; return r.Servers + " servers; " + r.Backends })
	return text
}

func TestTheManualHasTheCurrentPlans(t *testing.T) {
	const path = "../../docs/capacity.md"
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	table := regexp.MustCompile(`\| Likes a second \|.*\n(\|.*\n)*`)
	if *update {
		page = table.ReplaceAllLiteral(page, []byte(largePlans()))
		require.NoError(t, os.WriteFile(path, page, 0o600))
	}
	require.Equal(t, largePlans(), string(table.Find(page)), "run go test ./benchmarks/capacity -update")
}
