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
		Size(4, Load{Likes: 1e7, Reads: 5e7, Hot: 1e5, Edges: 5e11, Regions: 1}, large, nil),
		Size(5, Load{Likes: 1e8, Reads: 5e8, Hot: 1e6, Edges: 1e13, Regions: 3}, large, nil),
	}
	text := "| | 10 million, tier 4 | 100 million, tier 5, in each region |\n|---|---|---|\n"
	row := func(name string, cell func(Plan) any) {
		text += fmt.Sprintf("| %s | %v | %v |\n", name, cell(plans[0]), cell(plans[1]))
	}
	row("The rule of thumb", func(p Plan) any { r := References[p.Tier-1]; return r.Servers + " servers; " + r.Backends })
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
	most := func(name string, change func(*Load)) {
		row(name, func(p Plan) any {
			change(&p.Load)
			if p = Size(p.Tier, p.Load, large, nil); p.Share == 1 {
				return "all of it"
			}
			return fmt.Sprintf("**%.1f million**: %s", p.Share*p.Load.Likes/1e6, strings.TrimPrefix(p.FirstLimit, "% of "))
		})
	}
	most("Likes per second that one service carries, and its first limit", func(*Load) {})
	most("The same with `--sticky`", func(l *Load) { l.Sticky = true })
	most("The same with `--sticky` and no reads", func(l *Load) { l.Sticky, l.Reads = true, 0 })
	return text
}

func TestTheManualHasTheCurrentPlans(t *testing.T) {
	const path = "../../docs/capacity.md"
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	table := regexp.MustCompile(`\| \| 10 million.*\n(\|.*\n)*`)
	if *update {
		page = table.ReplaceAllLiteral(page, []byte(largePlans()))
		require.NoError(t, os.WriteFile(path, page, 0o600))
	}
	require.Equal(t, largePlans(), string(table.Find(page)), "run go test ./benchmarks/capacity -update")
}
