package commands

import (
	"cmp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
)

func run(t *testing.T, args ...string) (string, error) {
	var out strings.Builder
	cmd := NewRootCmd()
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SetArgs(append([]string{}, args...))
	err := cmd.ExecuteContext(t.Context())
	return out.String(), err
}

// withSubcommands returns all commands below cmd that have subcommands.
func withSubcommands(cmd *cobra.Command) (all []*cobra.Command) {
	for _, sub := range cmd.Commands() {
		if sub.HasSubCommands() {
			all = append(append(all, sub), withSubcommands(sub)...)
		}
	}
	return all
}

func TestNoCommandAcceptsFlagsAndDoesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	var groups []string
	for _, cmd := range withSubcommands(NewRootCmd()) {
		path := strings.Fields(cmd.CommandPath())[1:]
		out, err := run(t, path...)
		if !strings.Contains(out, "Available Commands:") {
			continue // it has work of its own
		}
		require.NoError(t, err, path)
		groups = append(groups, cmd.Name())

		_, err = run(t, append(path, "nonsense")...)
		require.Equal(t, cli.Usage, cli.CodeOf(err), path)
		refuses := func(f *pflag.Flag) {
			flag := "--" + f.Name + "=" + cmp.Or(f.DefValue, "x")
			out, err := run(t, append(path, flag)...)
			if cmd.Name() == "migrate" && (f.Name == "to" || f.Name == "target") { // short for `migrate run`
				require.ErrorContains(t, err, "there are no likes in the data folder")
				return
			}
			require.Equal(t, cli.Usage, cli.CodeOf(err), "%s %s", path, flag)
			require.ErrorContains(t, err, "such as `"+cmd.CommandPath()+" ", flag)
			require.Empty(t, out)
		}
		cmd.LocalFlags().VisitAll(refuses)
		cmd.InheritedFlags().VisitAll(refuses)
	}
	require.Subset(t, groups, []string{"config", "schema", "bench", "migrate", "spool", "dlq", "slots"})
}
