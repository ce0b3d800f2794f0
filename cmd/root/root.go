// Package root puts the commands together.
package root

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"likectl/cmd/app"
	"likectl/cmd/audit"
	"likectl/cmd/backup"
	"likectl/cmd/bench"
	"likectl/cmd/changes"
	"likectl/cmd/cli"
	"likectl/cmd/config"
	"likectl/cmd/dlq"
	"likectl/cmd/doctor"
	"likectl/cmd/erase"
	"likectl/cmd/export"
	"likectl/cmd/hot"
	"likectl/cmd/imports"
	"likectl/cmd/key"
	"likectl/cmd/lookup"
	"likectl/cmd/man"
	"likectl/cmd/mergeitems"
	"likectl/cmd/migrate"
	"likectl/cmd/purge"
	"likectl/cmd/ready"
	"likectl/cmd/reconcile"
	"likectl/cmd/regions"
	"likectl/cmd/restore"
	"likectl/cmd/retract"
	"likectl/cmd/schema"
	"likectl/cmd/serve"
	"likectl/cmd/slots"
	"likectl/cmd/spool"
	"likectl/cmd/testserver"
	"likectl/cmd/tiers"
	"likectl/cmd/token"
	"likectl/cmd/top"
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
	group("First steps", serve.NewServeCmd(), token.NewTokenCmd(), onlyGroups(config.NewConfigCmd()), onlyGroups(schema.NewSchemaCmd()), testserver.NewTestServerCmd())
	group("Move data in and out", imports.NewImportCmd(), export.NewExportCmd(), changes.NewChangesCmd(), backup.NewBackupCmd(), restore.NewRestoreCmd())
	group("Users and items", lookup.NewItemCmd(), lookup.NewUserCmd(), retract.NewRetractCmd(), erase.NewEraseCmd(), purge.NewPurgeCmd(), erase.NewMergeUsersCmd(), mergeitems.NewMergeItemsCmd(), key.NewKeyCmd())
	group("Check a service", doctor.NewDoctorCmd(), ready.NewReadyCmd(), top.NewTopCmd(), reconcile.NewReconcileCmd())
	group("Choose and change the tier", tiers.NewTiersCmd(), bench.NewBenchCmd(), migrate.NewMigrateCmd())
	group("From tier 2 (Redis)", onlyGroups(spool.NewSpoolCmd()))
	group("From tier 3 (Kafka)", onlyGroups(dlq.NewDLQCmd()), onlyGroups(slots.NewSlotsCmd()))
	group("From tier 4 (Cassandra)", hot.NewHotCmd())
	group("Tier 5 (regions)", regions.NewRegionsCmd(), audit.NewAuditCmd())
	cmd.AddCommand(
		man.NewManCmd(),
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
	cmd.Annotations = map[string]string{app.OnlyHelp: "true"}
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
