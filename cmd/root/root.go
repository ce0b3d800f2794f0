// Package root puts the commands together.
package root

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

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
	"likectl/cmd/man"
	"likectl/cmd/mergeitems"
	"likectl/cmd/migrate"
	"likectl/cmd/purge"
	"likectl/cmd/ready"
	"likectl/cmd/reconcile"
	"likectl/cmd/regions"
	"likectl/cmd/restore"
	"likectl/cmd/schema"
	"likectl/cmd/serve"
	"likectl/cmd/slots"
	"likectl/cmd/spool"
	"likectl/cmd/tiers"
	"likectl/cmd/token"
	"likectl/cmd/top"
	"likectl/pkg/telemetry"
)

// NewCmd returns likectl with all its commands. Errors of flags and arguments
// carry the exit code 2.
func NewCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "likectl",
		Short: "An exact like counter, from one process to a fleet",
		Long: `likectl counts likes: "user U likes item X, once" and "X has N likes".

Start with likectl serve. It needs no setup and prints a curl command to try.`,
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          cobra.NoArgs,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		Version:       version(),
	}
	cmd.SetHelpCommand(help())
	cmd.AddCommand(
		serve.NewCmd(),
		token.NewCmd(),
		imports.NewCmd(),
		export.NewCmd(),
		backup.NewCmd(),
		restore.NewCmd(),
		reconcile.NewCmd(),
		erase.NewCmd(),
		purge.NewCmd(),
		erase.NewMergeCmd(),
		mergeitems.NewCmd(),
		key.NewCmd(),
		changes.NewCmd(),
		migrate.NewCmd(),
		schema.NewCmd(),
		config.NewCmd(),
		spool.NewCmd(),
		dlq.NewCmd(),
		slots.NewCmd(),
		hot.NewCmd(),
		regions.NewCmd(),
		audit.NewCmd(),
		doctor.NewCmd(),
		ready.NewCmd(),
		top.NewCmd(),
		bench.NewCmd(),
		tiers.NewCmd(),
		man.NewCmd(),
		exitCodes(),
		&cobra.Command{
			Use: "version", Short: "Print the version", Args: cobra.NoArgs,
			RunE: func(c *cobra.Command, _ []string) error {
				_, err := fmt.Fprintln(c.OutOrStdout(), "likectl version", version())
				return err
			},
		},
	)
	asUsageErrors(cmd)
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
