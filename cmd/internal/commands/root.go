package commands

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/commands/bench"
	"likectl/cmd/internal/commands/check"
	"likectl/cmd/internal/commands/scale"
	"likectl/cmd/internal/commands/setup"
	"likectl/cmd/internal/commands/tiertools"
	"likectl/cmd/internal/commands/transfer"
	"likectl/cmd/internal/commands/users"
	"likectl/pkg/api/telemetry"
)

// The help lists commands in the order in which they are added.
func init() { cobra.EnableCommandSorting = false }

// NewRootCmd returns likectl with all its commands. Errors of flags and arguments
// carry the exit code 2.
func NewRootCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "likectl",
		Short: "An exact like counter, from one process to a fleet",
		Long: `likectl counts likes: "user U likes item X, once" and "X has N likes".

These commands need no setup:

  likectl serve --tier 1               start a service, and print a curl command to try
  likectl migrate --to 3 --execute     move it to another tier while it runs
  likectl bench --tier 1,2,3           measure tiers on this machine`,
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          cobra.NoArgs,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		Version:       version(),
	}
	cmd.SetHelpCommand(help())
	group := func(title string, commands ...*cobra.Command) {
		cmd.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, c := range commands {
			c.GroupID = title
			cmd.AddCommand(c)
		}
	}
	group("First steps", setup.NewServeCmd(), setup.NewTokenCmd(), onlyGroups(setup.NewConfigCmd()), onlyGroups(setup.NewSchemaCmd()), setup.NewTestServerCmd())
	group("Move data in and out", transfer.NewImportCmd(), transfer.NewExportCmd(), transfer.NewChangesCmd(), transfer.NewBackupCmd(), transfer.NewRestoreCmd())
	group("Users and items", users.NewItemCmd(), users.NewUserCmd(), users.NewRetractCmd(), users.NewEraseCmd(), users.NewPurgeCmd(), users.NewMergeUsersCmd(), users.NewMergeItemsCmd(), users.NewKeyCmd())
	group("Check a service", check.NewDoctorCmd(), check.NewReadyCmd(), check.NewTopCmd(), check.NewReconcileCmd())
	group("Choose and change the tier", scale.NewTiersCmd(), bench.NewBenchCmd(), scale.NewMigrateCmd())
	group("From tier 2 (Redis)", onlyGroups(tiertools.NewSpoolCmd()))
	group("From tier 3 (Kafka)", onlyGroups(tiertools.NewDLQCmd()), onlyGroups(tiertools.NewSlotsCmd()))
	group("From tier 4 (Cassandra)", tiertools.NewHotCmd())
	group("Tier 5 (regions)", tiertools.NewRegionsCmd(), tiertools.NewAuditCmd())
	cmd.AddCommand(
		newManCmd(),
		exitCodes(),
		&cobra.Command{
			Use: "version", Short: "Print the version", Args: cobra.NoArgs,
			RunE: func(c *cobra.Command, _ []string) error {
				_, err := fmt.Fprintln(c.OutOrStdout(), "likectl version", version())
				return err
			},
		},
	)
	wrapFlags(cmd)
	asUsageErrors(cmd)
	return cmd
}

// onlyGroups completes a command whose work is all in its subcommands. Alone, it prints its help. With flags it fails,
// because a script would take the exit code 0 for work done. The error suggests the first subcommand.
func onlyGroups(cmd *cobra.Command) *cobra.Command {
	cmd.Annotations = map[string]string{cli.OnlyHelp: "true"}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Flags().NFlag() == 0 {
			return cmd.Help()
		}
		return cli.Usagef("missing subcommand, such as `%s`; see %s --help",
			cmd.Commands()[0].CommandPath(), cmd.CommandPath())
	}
	return cmd
}

// asUsageErrors makes cmd and its subcommands exit with code 2 for invalid flags or arguments. It also adds a
// reference to --help to those errors.
func asUsageErrors(cmd *cobra.Command) {
	cmd.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return cli.Usagef("%w; see %s --help", err, c.CommandPath())
	})
	if args := cmd.Args; args != nil {
		cmd.Args = func(c *cobra.Command, given []string) error {
			err := args(c, given)
			if err != nil && !c.HasSubCommands() { // cobra's own message reports an extra argument as an unknown command
				err = fmt.Errorf("%s given, want %s", cli.Count(int64(len(given)), "argument"), c.UseLine())
			}
			if err != nil {
				return cli.Usagef("%w; see %s --help", err, c.CommandPath())
			}
			return nil
		}
	}
	for _, sub := range cmd.Commands() {
		asUsageErrors(sub)
	}
}

func version() string {
	b := telemetry.ReadBuild()
	return fmt.Sprintf("%s (revision %s, %s)", b.Version, b.Revision, b.Go)
}

// help is like cobra's help command, but fails for an unknown topic.
func help() *cobra.Command {
	return &cobra.Command{
		Use:   "help [command]",
		Short: "Help about any command",
		RunE: func(c *cobra.Command, args []string) error {
			topic, rest, err := c.Root().Find(args)
			if err != nil || topic == nil || len(rest) > 0 {
				return cli.Usagef("unknown help topic %q; see likectl --help", strings.Join(args, " "))
			}
			topic.InitDefaultHelpFlag()
			return topic.Help()
		},
	}
}

func exitCodes() *cobra.Command {
	return &cobra.Command{
		Use:   "exit-codes",
		Short: "What the exit codes mean",
		Long: `All commands use these exit codes:

  0    success
  1    a store, file or server failed; the message says what was applied
  2    invalid flags, arguments, configuration or input; nothing was changed
       unless the message says so
  3    a measured value missed a threshold
  4    a verification found a difference
  130  interrupted by a signal; likectl serve exits with 0 after SIGINT or SIGTERM`,
	}
}
