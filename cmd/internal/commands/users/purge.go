package users

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/jobs/importer"
)

// purgeOptions are the parsed flags and arguments.
type purgeOptions struct {
	// Path is the file that lists the users, or "-" for standard input.
	Path   string
	Layout importer.Layout
	// Skip makes the command skip bad lines instead of stopping at the first.
	Skip   bool
	DryRun bool
	// PerSecond bounds how many rows are erased in a second.
	PerSecond int
	Output    cli.Output
	service.Target
}

// name returns the name of the input for use in messages.
func (o purgeOptions) name() string {
	if o.Path == "-" {
		return "standard input"
	}
	return strings.TrimPrefix(o.Path, "./")
}

// purgeStreams holds the command's standard input and outputs.
type purgeStreams struct {
	in       io.Reader
	out, err io.Writer
}

// NewPurgeCmd returns the command.
func NewPurgeCmd() *cobra.Command { return newPurgeCmd(runPurge) }

func newPurgeCmd(run func(context.Context, purgeStreams, purgeOptions) error) *cobra.Command {
	var o purgeOptions
	var onError string
	cmd := &cobra.Command{
		Use:   "purge --users FILE|-",
		Short: "Erase many users, such as fake accounts; it cannot be undone",
		Long: `Erase every user in a list, as likectl erase erases one: their likes, saves, reactions, blocks
and follows. It cannot be undone, so check the ids with --dry-run first.

The list has one id a line, or is a table with a column user_id in any format that
likectl import reads; --columns names another column. - reads standard input. Lines
that begin with # are comments. The whole list is read before anything changes, and
a list that can be read in two ways, such as 1,234, is refused.

All users are first marked as erased, which rejects their writes. Their rows are
then deleted at a limited rate. If the command is interrupted, run it again or run
likectl erase resume; a server also resumes it when it starts.`,
		Example: `  likectl purge --users fakes.txt --dry-run
  likectl purge --users fakes.csv --on-error skip --admin http://127.0.0.1:9090
  likectl purge --users accounts.csv --columns user_id=AccountId --dry-run
  likectl purge --users - -c configs/tier1.yaml --max-rate 1000`,
		Args: cobra.NoArgs,
	}
	cli.UseTarget(cmd, &o.Target)
	layout := cli.LayoutFlags(cmd, "user_id=AccountId")
	set := cmd.Flags()
	set.StringVar(&o.Path, "users", "", "the list of users: a `FILE`, - for standard input")
	set.StringVar(&onError, "on-error", "stop", "what to do at a bad line {stop|skip}")
	set.BoolVar(&o.DryRun, "dry-run", false, "show the ids and how much would be erased; erase nothing")
	addRateFlag(set, &o.PerSecond)
	cli.OutputFlag(cmd, &o.Output)
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("on-error",
		cobra.FixedCompletions([]string{"stop", "skip"}, cobra.ShellCompDirectiveNoFileComp)))
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		switch {
		case o.Path == "":
			return cli.Usagef("--users is missing, want a file with user ids, or - for standard input; nothing was changed")
		case onError != "stop" && onError != "skip":
			return cli.Usagef("--on-error is %q, want stop or skip", onError)
		}
		o.Skip = onError == "skip"
		if o.Layout, err = layout(); err != nil {
			return err
		}
		if err := checkRate(o.PerSecond); err != nil {
			return err
		}
		return run(cmd.Context(), purgeStreams{cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()}, o)
	}
	return cmd
}
