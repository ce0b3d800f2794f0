package users

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/likes"
)

// eraseOptions are the parsed flags and arguments.
type eraseOptions struct {
	// User is the user to erase. If Into is not 0, User is merged into that user.
	User, Into likes.UserID
	// Name and IntoName are the ids of User and Into as typed on the command line.
	Name, IntoName string
	DryRun         bool
	// Receipt is the optional receipt file. An erasure writes it, and a verification reads it.
	Receipt string
	// PerSecond bounds how many rows are erased in a second.
	PerSecond int
	Output    cli.Output
	service.Target
}

type eraseFunc func(ctx context.Context, out, errOut io.Writer, o eraseOptions) error

// NewEraseCmd returns the command `likectl erase`.
func NewEraseCmd() *cobra.Command {
	return newEraseCmd(runErase, verifyErasure, showErasures, resumeErasures)
}

func newEraseCmd(run, verify, status, resume eraseFunc) *cobra.Command {
	var o eraseOptions
	cmd := &cobra.Command{
		Use:   "erase --user ID",
		Short: "Erase a user, with a receipt; it cannot be undone",
		Long: `Permanently erase a user's likes, saves, reactions, unlikes, blocks and follows. Counts fall
accordingly, and the user's items lose their owner. This cannot be undone.

likectl first records the erasure. From then on, writes for the user get 403
erased, and imports skip the user's lines. It then deletes the rows in small steps
while the service runs. If it is interrupted, run it again or run likectl erase
resume; a server also resumes it at startup. Erasing a user again deletes rows that
a restore has brought back, and prints the same receipt.

The receipt is signed with the secret in the data folder. It identifies the user by
a keyed hash, and gives the dates when the last logs and backups expire, from
erase.log_retention and erase.backup_retention.`,
		Example: `  likectl erase --user 42 --dry-run
  likectl erase --user 42 --receipt 42.json
  likectl erase verify --user 42 --receipt 42.json
  likectl erase status
  likectl erase --user 42 -c configs/tier1.yaml --max-rate 1000`,
		Args: cobra.NoArgs,
	}
	cli.UseTarget(cmd, &o.Target)
	// prepare adds the shared flags and checks to a command.
	prepare := func(cmd *cobra.Command, run eraseFunc) {
		cli.OutputFlag(cmd, &o.Output)
		cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
			if cmd.Flags().Lookup("max-rate") != nil {
				if err := checkRate(o.PerSecond); err != nil {
					return err
				}
			}
			if cmd.Flags().Lookup("user") != nil {
				if err := o.checkUser(cmd.Context(), "--user", o.Name); err != nil {
					return err
				}
			}
			return run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
		}
	}

	set := cmd.Flags()
	set.StringVar(&o.Name, "user", "", "erase the user with this `ID`")
	set.BoolVar(&o.DryRun, "dry-run", false, "show what would be erased, change nothing")
	set.StringVar(&o.Receipt, "receipt", "", "write the receipt to this `FILE`, as JSON")
	addRateFlag(set, &o.PerSecond)
	prepare(cmd, run)

	check := &cobra.Command{
		Use:   "verify --user ID",
		Short: "Check that nothing is left of an erased user",
		Long: `Check that the store has a record of the erasure and that no row refers to the user.
With --receipt, also check the receipt's signature and that it matches the record.
If a check fails, the exit code is 4 and the output says why.`,
		Example: "  likectl erase verify --user 42 --receipt 42.json",
		Args:    cobra.NoArgs,
	}
	check.Flags().StringVar(&o.Name, "user", "", "the user with this `ID`")
	check.Flags().StringVar(&o.Receipt, "receipt", "", "also check this receipt, a `FILE` written by erase")
	prepare(check, verify)

	list := &cobra.Command{
		Use:     "status",
		Short:   "List the erasures and merges that are not finished",
		Example: "  likectl erase status --output json",
		Args:    cobra.NoArgs,
	}
	prepare(list, status)

	again := &cobra.Command{
		Use:     "resume",
		Short:   "Resume all unfinished erasures and merges",
		Example: "  likectl erase resume --admin http://127.0.0.1:9090",
		Args:    cobra.NoArgs,
	}
	addRateFlag(again.Flags(), &o.PerSecond)
	prepare(again, resume)
	cmd.AddCommand(check, list, again)
	return cmd
}

// NewMergeUsersCmd returns the command `likectl merge-users`.
func NewMergeUsersCmd() *cobra.Command { return newMergeUsersCmd(runErase) }

func newMergeUsersCmd(run eraseFunc) *cobra.Command {
	var o eraseOptions
	cmd := &cobra.Command{
		Use:   "merge-users --from ID --into ID",
		Short: "Move a user's likes to another user and erase the first; it cannot be undone",
		Long: `Merge two accounts: move the first user's likes, saves, reactions, blocks, follows and items to
the second. If both liked an item, the earlier like is kept and the count falls by
one. This cannot be undone.

The first user is then erased, with a receipt, and later writes for that id are
refused. The second user can keep liking during the merge. If it is interrupted, run
it again or run likectl erase resume; a server also resumes it at startup.

It first waits until acknowledged writes in spools, other regions and the log are applied.`,
		Example: `  likectl merge-users --from 41 --into 42 --dry-run
  likectl merge-users --from 41 --into 42 --admin http://127.0.0.1:9090`,
		Args: cobra.NoArgs,
	}
	cli.UseTarget(cmd, &o.Target)
	set := cmd.Flags()
	set.StringVar(&o.Name, "from", "", "the user with this `ID` is merged and erased")
	set.StringVar(&o.IntoName, "into", "", "into the user with this `ID`")
	set.BoolVar(&o.DryRun, "dry-run", false, "show what would be moved, change nothing")
	set.StringVar(&o.Receipt, "receipt", "", "write the receipt to this `FILE`, as JSON")
	addRateFlag(set, &o.PerSecond)
	cli.OutputFlag(cmd, &o.Output)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if err := cmp.Or(o.checkUser(cmd.Context(), "--from", o.Name), o.checkUser(cmd.Context(), "--into", o.IntoName), checkRate(o.PerSecond)); err != nil {
			return err
		}
		if o.Name == o.IntoName {
			return cli.Usagef("--from and --into are the same user; nothing was changed")
		}
		return run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), o)
	}
	return cmd
}

// addRateFlag adds --max-rate.
func addRateFlag(set *pflag.FlagSet, perSecond *int) {
	set.IntVar(perSecond, "max-rate", erase.DefaultPerSecond, fmt.Sprintf("maximum rows erased per second, 1 to %d; a server that starts meanwhile adds its erase.max_rate", erase.MaxPerSecond))
}

// checkRate returns a usage error if n is out of range for --max-rate.
func checkRate(n int) error {
	if n < 1 || n > erase.MaxPerSecond {
		return cli.Usagef("--max-rate is %d, want 1 to %d", n, erase.MaxPerSecond)
	}
	return nil
}

func (o *eraseOptions) checkUser(ctx context.Context, flag, text string) error {
	if text == "" {
		return cli.Usagef("%s is missing, want the id of a user; nothing was changed", flag)
	}
	if err := o.CheckUser(ctx, text); err != nil {
		return cli.Usagef("%s: %w; nothing was changed", flag, err)
	}
	return nil
}

// resolve sets User and Into to the stored keys for Name and IntoName.
func (o *eraseOptions) resolve(ctx context.Context, codec ids.Codec, mode ids.Mode) (err error) {
	if o.IntoName != "" {
		o.Into, err = service.Key[likes.UserID](ctx, codec, ids.Users, mode, o.IntoName)
	}
	if err == nil {
		o.User, err = service.Key[likes.UserID](ctx, codec, ids.Users, mode, o.Name)
	}
	if err != nil {
		return cli.Unchanged(err)
	}
	return nil
}
