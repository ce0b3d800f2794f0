package commands

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestEveryHelpFits100Columns(t *testing.T) {
	var help strings.Builder
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		require.NoError(t, cmd.Help())
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	root := NewRootCmd()
	root.SetOut(&help)
	visit(root)
	require.Contains(t, help.String(), "likectl test-server --tier 3")
	for line := range strings.SplitSeq(help.String(), "\n") {
		require.LessOrEqual(t, len([]rune(line)), 100, line)
	}
}
