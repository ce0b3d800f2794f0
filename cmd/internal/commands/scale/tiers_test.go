package scale

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
	"likectl/tiers"
)

func TestTheOverviewIsTheReadmesTable(t *testing.T) {
	readme, err := os.ReadFile("../../../../README.md")
	require.NoError(t, err)
	require.Len(t, overview, 1+tiers.Built)
	for _, row := range overview[1:] {
		require.Contains(t, string(readme), fmt.Sprintf("| [%s](%s#tier-%s) | %s |\n", row[0], "docs/tiers.md", row[0], strings.Join(row[1:], " | ")))
	}
}

func TestTheOutputFitsAScreen(t *testing.T) {
	for tier, height := range map[string]int{"": 24, "1": 24, "2": 24, "3": 24, "4": 30, "5": 40} {
		var out strings.Builder
		cmd := NewTiersCmd()
		cmd.SetOut(&out)
		cmd.SetArgs(append([]string{}, strings.Fields(tier)...))
		require.NoError(t, cmd.Execute())
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		require.LessOrEqual(t, len(lines), height, "tiers %s", tier)
		for _, line := range lines {
			require.LessOrEqual(t, len(line), cli.Columns, line)
		}
	}
}
